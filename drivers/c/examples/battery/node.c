/* The firmware of a controller. */
#include "battery.h"
#include "boards/board.h"

static QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, 8, 4) + QUORING_CAN_BYTES(NODES, FRAME));

int main(void)
{
    quoring_config_t config = {.size = sizeof config, .id = board_start()};
    quoring_can_t can = battery_bus;
    battery_configure_cluster(&config);
    battery_configure_node(&config);
    board_check(quoring_stm32_clock(&config, BOARD_HZ));
    board_check(quoring_stm32_flash(&config.flash, BOARD_LOG, BOARD_LOG_SIZE));
    board_check(quoring_stm32_can(&can, BOARD_HZ, battery_hear));
    board_check(quoring_add_can(&config, &can));
    board_check(quoring_start(&battery.node, memory, sizeof memory, &config));
    for (;;) {
        uint64_t now = quoring_stm32_now_us();
        battery_step(board_is_pressed(), now);
        uint64_t next = quoring_poll(battery.node);
        if (next == UINT64_MAX) board_stop(QUORING_E_HALTED);
        quoring_stm32_drive_until(battery_contactor_end());
        quoring_stm32_sleep_until(next < now + CYCLE_US ? next : now + CYCLE_US);
    }
}

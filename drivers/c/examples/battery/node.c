/* The firmware of a controller. */
#include "battery.h"
#include "boards/board.h"
#include "quoring_updates.h"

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
#ifdef BATTERY_SMALL_LIBRARY
    /* It cannot compare the boards' states, so a board with damaged RAM would keep driving. */
    static const quoring_digests_t none = {.option.size = sizeof none, .interval = QUORING_NO_DIGESTS};
    board_check(quoring_add_digests(&config, &none));
#endif
    board_check(quoring_start(&battery.node, memory, sizeof memory, &config));
    for (bool is_commissioning = false;;) {
        uint64_t now = quoring_stm32_now_us();
        bool is_pressed = board_is_pressed();
        /* The press that commissions blank boards does not close the contactor. */
        is_commissioning = is_pressed && (is_commissioning || quoring_commission(battery.node) == QUORING_OK);
        battery_step(is_pressed && !is_commissioning, now);
        uint64_t next = quoring_poll(battery.node);
        if (next == UINT64_MAX) board_stop(QUORING_E_HALTED);
        quoring_stm32_drive_until(battery_contactor_end());
        quoring_stm32_sleep_until(next < now + CYCLE_US ? next : now + CYCLE_US);
    }
}

/* The firmware of the third board, if there are only two controllers. */
#include "battery.h"
#include "boards/board.h"

static QUORING_MEMORY_OF(memory, QUORING_WITNESS_BYTES + QUORING_CAN_BYTES(NODES, FRAME));

int main(void)
{
    board_start();
    quoring_config_t config = {.size = sizeof config, .id = WITNESS, .random = board_random()};
    quoring_can_t can = battery_bus;
    quoring_witness_t *witness;
    battery_configure_cluster(&config);
    board_check(quoring_stm32_clock(&config, BOARD_HZ));
    board_check(quoring_stm32_flash(&config.flash, BOARD_LOG, BOARD_LOG_SIZE));
    board_check(quoring_stm32_can(&can, BOARD_HZ, NULL));
    board_check(quoring_add_can(&config, &can));
    board_check(quoring_witness_start(&witness, memory, sizeof memory, &config));
    for (;;) {
        quoring_stm32_sleep_until(quoring_witness_poll(witness));
        board_check(quoring_witness_halt(witness));
    }
}

/* The firmware of a controller, on the STM32 port. */
#include "pump.h" /* first, because it drops the authentication code */

#include "boards/board.h"

enum { MOST_LOG_PAGES = 10 };

#ifdef PUMP_TWO_LINKS
enum { LINK_BYTES = 2 * QUORING_CAN_BYTES(NODES, FRAME) + QUORING_LINKS_BYTES };
#else
enum { LINK_BYTES = QUORING_CAN_BYTES(NODES, FRAME) };
#endif

static QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, MOST_LOG_PAGES, 4) + LINK_BYTES);
static quoring_config_t config;

static const quoring_board_t board = {
    .memory = memory,
    .memory_size = sizeof memory,
    .send_until[0] = quoring_stm32_can_send_until,
#ifdef PUMP_TWO_LINKS
    .send_until[1] = quoring_stm32_second_can_send_until,
#endif
    .feed_watchdog = board_feed_watchdog,
    .is_begin_pressed = board_is_pressed,
    .is_erase_pressed = board_is_erase_pressed,
    .reset = board_reset,
};

static void open_port(void)
{
    quoring_can_t can = pump_bus;
    board_check(quoring_stm32_clock(&config, BOARD_SYSTEM_HZ));
    board_check(board_open_flash(&config.flash));
    board_check(quoring_stm32_crc(&config));
    board_check(quoring_stm32_can(&can, BOARD_HZ, quoring_controller_hear));
    board_check(quoring_stm32_withdrawal(&config));
    board_check(quoring_add_can(&config, &can));
#ifdef PUMP_TWO_LINKS
    static quoring_links_t links;
    quoring_can_t second_can = pump_bus;
    board_check(quoring_stm32_second_can(&second_can, BOARD_HZ, quoring_controller_hear_second));
    board_check(quoring_add_second_can(&config, &links, &second_can));
#endif
}

#ifdef PUMP_FAST_FAILOVER
enum { BUS_LOAD_PERCENT = 10 }; /* maximum load from devices and the pump's own frames */

uint32_t longest_gap_us; /* the worst-case failover time, for a debugger */

static void print_number(uint32_t number)
{
    if (number >= 10) print_number(number / 10);
    board_print((char[]){(char)('0' + number % 10), 0});
}

static void derive_timeouts(void)
{
    board_check(quoring_derive_timeouts(&config, quoring_stm32_flash_timing(), BUS_LOAD_PERCENT, board.release_us, &longest_gap_us));
    board_print("Longest output gap: ");
    print_number((longest_gap_us + MS - 1) / MS);
    board_print(" ms\r\n");
}
#endif

int main(void)
{
    config = (quoring_config_t){.size = sizeof config, .id = board_start()};
    board_start_watchdog();
    pump_configure(&config);
    open_port();
#ifdef PUMP_FAST_FAILOVER
    derive_timeouts();
#endif
    board_check(quoring_controller_open(&board, &config, pump_control));
    for (;;) {
        quoring_stm32_sleep_until(quoring_controller_step());
        board_error = quoring_controller_reason().error;
    }
}

/* The firmware of a controller, on the port for STM32. */
#include "pump.h" /* first, because it leaves out the code for keys */

#include "boards/board.h"

enum { MOST_LOG_PAGES = 10, LONGEST_ERASE_US = 5 * SECOND };

#ifdef PUMP_TWO_LINKS
enum { LINK_BYTES = 2 * QUORING_CAN_BYTES(NODES, FRAME) + QUORING_LINKS_BYTES };
#else
enum { LINK_BYTES = QUORING_CAN_BYTES(NODES, FRAME) };
#endif

static QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, MOST_LOG_PAGES, 4) + LINK_BYTES);
static quoring_config_t config;

int send_until(const quoring_can_frame_t *frame, uint64_t end_us) { return quoring_stm32_can_send_until(frame, 0, end_us); }

/* The id has the page behind those of the node. Its inverse follows, and shows that it is whole. */
static uint32_t page_of_cluster(void) { return (config.flash.log_pages + 2u * config.flash.snapshot_pages) * config.flash.page_size; }

uint32_t load_cluster(void)
{
    uint32_t words[2];
    int result = config.flash.read(config.flash.context, page_of_cluster(), words, sizeof words);
    return result == QUORING_OK && words[0] == ~words[1] ? words[0] : 0;
}

int store_cluster(uint32_t cluster)
{
    const uint32_t words[8] = {cluster, ~cluster}; /* the longest flash word */
    uint64_t end_us = quoring_stm32_now_us() + LONGEST_ERASE_US;
    int result;
    while ((result = config.flash.erase(config.flash.context, page_of_cluster())) == QUORING_BUSY) {
        if (quoring_stm32_now_us() < end_us) board_feed_watchdog();
    }
    return result == QUORING_OK ? config.flash.write(config.flash.context, page_of_cluster(), words, sizeof words) : result;
}

static void on_idle(void *context)
{
    (void)context;
    board_feed_watchdog();
}

static void open_port(void)
{
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = on_idle};
    quoring_can_t can = pump_bus;
    config = (quoring_config_t){.size = sizeof config, .id = board_start()};
    board_start_watchdog();
    board_check(quoring_stm32_clock(&config, BOARD_HZ));
    board_check(quoring_stm32_flash(&config.flash, BOARD_LOG, BOARD_LOG_SIZE));
    config.flash.log_pages--; /* for the id */
    board_check(quoring_stm32_crc(&config));
    board_check(quoring_stm32_can(&can, BOARD_HZ, pump_hear));
    board_check(quoring_stm32_withdrawal(&config));
    board_check(quoring_add_can(&config, &can));
#ifdef PUMP_TWO_LINKS
    /* The devices are on the first bus, so the second needs no listener. */
    static quoring_links_t links;
    quoring_can_t second_can = pump_bus;
    board_check(quoring_stm32_second_can(&second_can, BOARD_HZ, NULL));
    board_check(quoring_add_second_can(&config, &links, &second_can));
#endif
    board_check(quoring_add_hooks(&config, &hooks));
}

/* Only this function feeds the watchdog, apart from long work on the flash. */
static void end_cycle(uint64_t next_us)
{
    uint64_t latest_us = quoring_stm32_now_us() + CYCLE_US;
    board_feed_watchdog();
    quoring_stm32_sleep_until(next_us < latest_us ? next_us : latest_us);
}

static void serve_buttons(void)
{
    uint8_t buttons = (board_is_pressed() ? BEGIN_BUTTON : 0) | (board_is_erase_pressed() ? ERASE_BUTTON : 0);
    repair_t *repair = service_step(buttons, quoring_stm32_now_us());
    if (!repair) return;
    board_check(repair(memory, sizeof memory, &config));
    board_reset();
}

int main(void)
{
    open_port();
    while (!service_knows_cluster(quoring_stm32_now_us())) end_cycle(UINT64_MAX);
    pump_configure(&config);
    quoring_t *node;
    board_error = quoring_start(&node, memory, sizeof memory, &config);
    if (node) pump_begin(node);
    /* A board whose node has not started, or has halted, waits for its button ERASE. */
    for (;;) {
        if (node) pump_step(quoring_stm32_now_us());
        serve_buttons();
        end_cycle(node ? quoring_poll(node) : UINT64_MAX);
    }
}

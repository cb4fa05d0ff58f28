/* A button on any board switches the lamps of all three, and the lease holder drives the port's
 * output. */
#include "pico/stdlib.h"

#include "../../few_pages.h"
#include "quoring_check_port.h"
#include "quoring_pico.h"

enum { NODES = 3, MESSAGE_BYTES = 256, LOG_PAGES = 3, SECTOR = 4096 };
enum { LOG_OFFSET = 1 << 20, WITNESS_OFFSET = LOG_OFFSET + 8 * SECTOR };
enum { STRAP_1 = 14, STRAP_2 = 15, BUTTON = 16, OUTPUT = 17, LAMP = 25 };
enum { CYCLE_US = 20000, DRIFT_PPM = 200, SHORTEST_ERASE_US = 20000 };

static QUORING_MEMORY(memory, NODES, MESSAGE_BYTES, LOG_PAGES, 4);
static bool is_lit;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    is_lit = !is_lit;
    return 0;
}

static bool is_grounded(unsigned pin)
{
    gpio_init(pin);
    return !gpio_get(pin);
}

static int open_pages(quoring_config_t *config, uint32_t pages)
{
    return quoring_pico_open(config, WITNESS_OFFSET, pages * SECTOR);
}

static void open_port(quoring_config_t *config)
{
    hard_assert(quoring_pico_open(config, 0, 5 * SECTOR) == QUORING_E_PAGE);
    hard_assert(quoring_pico_open(config, PICO_FLASH_SIZE_BYTES - SECTOR, 5 * SECTOR) == QUORING_E_PAGE);
    hard_assert(quoring_pico_open(config, LOG_OFFSET, (LOG_PAGES + 2) * SECTOR) == QUORING_OK);
    uart_init(uart0, 115200);
    uart_init(uart1, 115200);
    hard_assert(quoring_pico_uart(config, uart0, (config->id + 1) % NODES) == QUORING_OK);
    hard_assert(quoring_pico_uart(config, uart1, (config->id + 2) % NODES) == QUORING_OK);
    hard_assert(quoring_pico_output(OUTPUT) == QUORING_OK);
    gpio_init(LAMP);
    gpio_set_dir(LAMP, GPIO_OUT);

    char text[256];
    int result = quoring_check_port(config, SHORTEST_ERASE_US, text, sizeof text);
    hard_assert(result == QUORING_OK || result == QUORING_E_NOT_BLANK);
}

int main(void)
{
    quoring_config_t config = {.size = sizeof config, .cluster = 1, .nodes = NODES, .frame = MESSAGE_BYTES, .lease_drift_ppm = DRIFT_PPM};
    config.without_commissioning = true;
    config.id = is_grounded(STRAP_1) + 2 * is_grounded(STRAP_2);
    config.app = (quoring_app_t){.apply = apply, .state = &is_lit, .state_size = sizeof is_lit};
    few_pages_serve_a_witness_and_a_node_is_told_to_take_five(open_pages);
    open_port(&config);
    quoring_t *node;
    hard_assert(quoring_start(&node, memory, sizeof memory, &config) == QUORING_OK);
    for (bool was_pressed = false;;) {
        bool is_pressed = is_grounded(BUTTON);
        if (is_pressed && !was_pressed) quoring_forget(node, quoring_submit(node, "x", 1));
        was_pressed = is_pressed;
        uint64_t next = quoring_poll(node);
        gpio_put(LAMP, is_lit);
        quoring_pico_drive_until(quoring_drive_end(node));
        quoring_pico_sleep_until(MIN(next, time_us_64() + CYCLE_US));
    }
}

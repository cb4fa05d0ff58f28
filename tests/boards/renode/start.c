/* Firmware that measures one start of a node, for starts.py. */
#define QUORING_NO_KEY
#include "../../../drivers/c/examples/boards/board.h"

enum { NODES = 3, FRAME = 128, MOST_LOG_PAGES = 30 };

/* The script writes them before the reset. */
__attribute__((section(".noinit"))) volatile struct {
    uint32_t cluster, state_size, address, page_size, word_size, log_pages;
} settings;

/* The time of the start, and its longest part without the hook `idle`. */
volatile uint32_t start_us, stretch_us;

static QUORING_MEMORY(memory, NODES, FRAME, MOST_LOG_PAGES, 4);
static uint8_t state[64];
static uint64_t stretch_begin;

static void end_stretch(void *context)
{
    (void)context;
    uint64_t now = quoring_stm32_now_us();
    if (now - stretch_begin > stretch_us) stretch_us = (uint32_t)(now - stretch_begin);
    stretch_begin = now;
}

static int send(void *context, uint8_t to, const void *bytes, size_t size)
{
    (void)context, (void)to, (void)bytes, (void)size;
    return QUORING_OK;
}

static size_t receive(void *context, void *bytes, size_t size)
{
    (void)context, (void)bytes, (void)size;
    return 0;
}

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    return 0;
}

int main(void)
{
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = end_stretch};
    quoring_config_t config = {.size = sizeof config, .cluster = settings.cluster, .nodes = NODES, .frame = FRAME,
                               .link = {.send = send, .receive = receive},
                               .app = {.apply = apply, .state = state, .state_size = settings.state_size}};
    board_start();
    board_check(quoring_stm32_clock(&config, BOARD_HZ));
    board_check(quoring_stm32_flash(&config.flash, settings.address, (settings.log_pages + 2) * settings.page_size));
    /* A start only reads, so this flash can stand for one with other pages. */
    config.flash.page_size = settings.page_size;
    config.flash.word_size = settings.word_size;
    config.flash.log_pages = (uint16_t)settings.log_pages;
    board_check(quoring_add_hooks(&config, &hooks));

    quoring_t *node;
    uint64_t begin = stretch_begin = quoring_stm32_now_us();
    board_check(quoring_start(&node, memory, sizeof memory, &config));
    end_stretch(NULL);
    start_us = (uint32_t)(stretch_begin - begin);
    for (;;) quoring_stm32_sleep_until(UINT64_MAX);
}

/* A test that each port with a flash must pass. */
#ifndef FEW_PAGES_H
#define FEW_PAGES_H

#include <stdlib.h>
#include <string.h>

#include "quoring_witness.h"

/* Lets the port fill in the flash of `config` with this number of pages. */
typedef int open_pages_t(quoring_config_t *config, uint32_t pages);

/* Unlike `assert`, it stays in a release build for a chip. */
static void require(bool condition)
{
    if (!condition) abort();
}

static uint64_t count_us(void *context)
{
    static uint64_t time_us;
    (void)context;
    return time_us += 10;
}

static int drop_message(void *context, uint8_t to, const void *message, size_t size)
{
    (void)context, (void)to, (void)message, (void)size;
    return QUORING_OK;
}

static size_t receive_no_message(void *context, void *message, size_t size)
{
    (void)context, (void)message, (void)size;
    return 0;
}

static size_t ignore_command(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    return 0;
}

static void try_few_pages(open_pages_t *open_pages, uint32_t pages, uint16_t snapshot_pages)
{
    static QUORING_MEMORY(memory, 3, 128, 4, 4);
    static uint32_t state;
    const quoring_witness_option_t third = {.option.size = sizeof third, .id = 2};
    quoring_config_t config = {.size = sizeof config, .cluster = 1, .nodes = 3, .frame = 128};
    config.random = 1;
    config.now_us = count_us;
    config.link = (quoring_link_t){.send = drop_message, .receive = receive_no_message};
    config.app = (quoring_app_t){.apply = ignore_command, .state = &state, .state_size = sizeof state};
    config.flash.snapshot_pages = snapshot_pages;
    require(open_pages(&config, pages) == QUORING_OK);
    require(config.flash.log_pages + 2u * config.flash.snapshot_pages == pages);
    require(quoring_add_witness(&config, &third) == QUORING_OK);

    quoring_t *node;
    int result = quoring_start(&node, memory, sizeof memory, &config);
    require(result == QUORING_E_LOG_SPACE);
    require(strstr(quoring_text(result), "five pages"));

    quoring_witness_t *witness;
    config.id = third.id;
    require(quoring_witness_start(&witness, memory, sizeof memory, &config) == QUORING_OK);
    quoring_witness_poll(witness);
    require(quoring_witness_halt(witness) == QUORING_OK);
}

/* A witness may share the settings of the nodes, with their `snapshot_pages`. */
static void few_pages_serve_a_witness_and_a_node_is_told_to_take_five(open_pages_t *open_pages)
{
    for (uint32_t pages = 2; pages < 5; pages++) {
        try_few_pages(open_pages, pages, 0);
        try_few_pages(open_pages, pages, 2);
    }
}

#endif

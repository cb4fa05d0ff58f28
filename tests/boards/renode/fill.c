/* Lets three nodes take commands of 8 bytes, and saves their flash as it was when a start had most
 * to read. The commands change nothing, except that they switch a state of one byte like a lamp.
 *
 * usage: fill CLUSTER FRAME STATE_BYTES, and for each node:
 *             FILE PAGE WORD LOG_PAGES SNAPSHOT_PAGES WRITES_IN_ORDER */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rig_parts.h"

enum { NODES = 3, COMMON_ARGUMENTS = 4, NODE_ARGUMENTS = 6, MS = 1000 };
enum { LAPS = 2, LEAST_ENTRY_BYTES = 32, TRIALS = 200 };

typedef struct {
    qrig_chip_t chip; /* first, because the board is the context of its callbacks */
    quoring_config_t config;
    quoring_t *node;
    qrig_queue_t inbox;
    uint8_t state[64];
    const char *file;
    bytes_t fullest;
} board_t;

static board_t boards[NODES];
static uint64_t now;
static size_t bytes_read;

static void check(int result)
{
    if (result != QUORING_OK) qrig_exit(quoring_text(result));
}

static uint64_t now_us(void *context)
{
    (void)context;
    return now;
}

/* Blank bytes do not count, because a start skips them quickly. */
static int read_flash(void *chip, uint32_t offset, void *bytes, size_t size)
{
    if (size > 0 && ((qrig_chip_t *)chip)->is_written[offset]) bytes_read += size;
    return qrig_read_chip(chip, offset, bytes, size);
}

static int send(void *context, uint8_t to, const void *bytes, size_t size)
{
    (void)context;
    qrig_push(&boards[to].inbox, now, 0, bytes, size);
    return QUORING_OK;
}

static size_t receive(void *board, void *bytes, size_t size)
{
    return qrig_take(&((board_t *)board)->inbox, now, bytes, size);
}

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)command, (void)size, (void)response;
    board_t *board = context;
    if (board->config.app.state_size == 1) board->state[0] ^= 1;
    return 0;
}

static uint32_t number(const char *text) { return (uint32_t)strtoul(text, NULL, 0); }

/* Without the id of a chip, the log starts on any board. */
static void configure(uint8_t id, char **common, char **own)
{
    board_t *board = &boards[id];
    board->file = own[0];
    board->config = (quoring_config_t){
        .size = sizeof board->config, .cluster = number(common[1]), .frame = (uint16_t)number(common[2]),
        .nodes = NODES, .id = id, .random = 1 + id, .now_us = now_us, .without_commissioning = true,
        .flash = {.context = board, .page_size = number(own[1]), .word_size = number(own[2]),
                  .log_pages = (uint16_t)number(own[3]), .snapshot_pages = (uint16_t)number(own[4]),
                  .writes_in_order = number(own[5]),
                  .read = read_flash, .write = qrig_write_chip, .erase = qrig_erase_chip},
        .link = {.context = board, .send = send, .receive = receive},
        .app = {.context = board, .apply = apply, .state = board->state, .state_size = number(common[3])},
    };
    size_t size = qrig_chip_size(&board->config.flash);
    board->chip.form = &board->config.flash;
    board->chip.bytes = qrig_resize(NULL, size);
    board->chip.is_written = qrig_resize(NULL, size);
    qrig_blank_chip(&board->chip, 0, size);
}

/* Returns the memory of the node. */
static void *start(const board_t *board, quoring_t **node)
{
    size_t size = quoring_memory(&board->config);
    void *memory = qrig_resize(NULL, size + 1);
    check(quoring_start(node, memory, size, &board->config));
    return memory;
}

static void run(uint64_t us)
{
    for (uint64_t end = now + us; now < end; now += MS) {
        for (int id = 0; id < NODES; id++) quoring_poll(boards[id].node);
    }
}

static void commit(void)
{
    static const uint8_t command[8];
    quoring_request_t request = quoring_submit(boards[0].node, command, sizeof command);
    int result;
    while ((result = quoring_result(boards[0].node, request, NULL, NULL)) == QUORING_BUSY) run(MS);
    check(result);
    run(5 * MS);
}

/* A start only reads a log that is intact, so the running nodes do not notice this one. The product
 * gives a small log the same weight as a large one. */
static double cost_of_starts(void)
{
    double product = 1;
    for (int id = 0; id < NODES; id++) {
        quoring_t *node;
        bytes_read = 0;
        free(start(&boards[id], &node));
        product *= (double)bytes_read;
    }
    return product;
}

static void fill(size_t commands)
{
    double most = 0;
    for (int trial = 0; trial < TRIALS; trial++) {
        for (size_t at = 0; at <= commands / TRIALS; at++) commit();
        double cost = cost_of_starts();
        if (cost <= most) continue;
        most = cost;
        for (board_t *board = boards; board < boards + NODES; board++) {
            qrig_copy(&board->fullest, board->chip.bytes, qrig_chip_size(&board->config.flash));
        }
    }
}

static void save(const board_t *board)
{
    FILE *file = fopen(board->file, "wb");
    bool is_written = file && fwrite(board->fullest.bytes, board->fullest.size, 1, file) == 1;
    if (!is_written || fclose(file)) qrig_exit("a file cannot be written.");
}

int main(int count, char **words)
{
    size_t largest_log = 0;
    if (count != COMMON_ARGUMENTS + NODES * NODE_ARGUMENTS) qrig_exit("see the top of fill.c for the arguments.");
    for (uint8_t id = 0; id < NODES; id++) {
        configure(id, words, words + COMMON_ARGUMENTS + id * NODE_ARGUMENTS);
        start(&boards[id], &boards[id].node);
        size_t log = boards[id].config.flash.page_size * boards[id].config.flash.log_pages;
        if (log > largest_log) largest_log = log;
    }
    fill(LAPS * largest_log / LEAST_ENTRY_BYTES);
    for (int id = 0; id < NODES; id++) save(&boards[id]);
    return 0;
}

/* Checks on a 32-bit core that the macros of quoring.h bound quoring_memory() for a grid of sizes.
 *
 * It prints the smallest value that each constant could have, and what each link adds.
 */
#include "console.h"
#include "quoring_links.h"
#include "quoring_witness.h"

#define EACH(value, ...) \
    for (const int *value = (const int[]){__VA_ARGS__, 0}; *value != 0; value++)

/* quoring_memory() wants callbacks, and calls none. */
static void never_called(void)
{
    finish("quoring_memory() used a callback\n");
}

static quoring_config_t config = {
    .size = sizeof config,
    .now_us = (uint64_t (*)(void *))never_called,
    .flash = {.page_size = 16384,
              .word_size = 4,
              .snapshot_pages = 1,
              .read = (int (*)(void *, uint32_t, void *, size_t))never_called,
              .write = (int (*)(void *, uint32_t, const void *, size_t))never_called,
              .erase = (int (*)(void *, uint32_t))never_called},
    .link = {.send = (int (*)(void *, uint8_t, const void *, size_t))never_called,
             .receive = (size_t (*)(void *, void *, size_t))never_called},
    .app = {.apply = (size_t (*)(void *, const void *, size_t, uint8_t *))never_called,
            .state = &config,
            .state_size = 1},
};

static int base, peer, key, session, parallel;

static int memory(quoring_config_t sizes)
{
    size_t bytes = quoring_memory(&sizes);
    CHECK(bytes != 0);
    return (int)bytes;
}

/* Raises `constant` so that `count` times it is at least `bytes`. */
static void cover(int *constant, int bytes, int count)
{
    if (*constant * count < bytes) *constant = (bytes + count - 1) / count;
}

static void measure(int nodes, int frame, int log_pages, int requests)
{
    config.nodes = (uint8_t)nodes;
    config.frame = (uint16_t)frame;
    config.flash.log_pages = (uint16_t)log_pages;
    config.requests = (uint8_t)requests;
    quoring_config_t other = config;
    int plain = memory(config);
    other.nodes = 1;
    int alone = memory(other);
    cover(&base, alone - QUORING_BYTES(1, frame, log_pages, requests) + QUORING_BASE_BYTES, 1);
    if (nodes > 1) cover(&peer, plain - alone - (nodes - 1) * frame, nodes - 1);

    other = config;
    other.key = (const uint8_t *)"0123456789abcdef";
    cover(&key, memory(other) - plain, 1);
    EACH(sessions, 9, 32) {
        other = config;
        other.sessions = (uint16_t)*sessions;
        cover(&session, memory(other) - plain, *sessions - 8);
    }
    EACH(senders, 2, 8) {
        if (*senders > requests) continue;
        other = config;
        other.sessions = 16; /* there must be one for each sender, and for each peer */
        int single = memory(other);
        other.parallel = (uint8_t)*senders;
        cover(&parallel, memory(other) - single, *senders - 1);
    }
}

/* A key, sessions and senders together. */
static bool is_bounded(int nodes, int frame, int log_pages, int requests)
{
    quoring_config_t largest = config;
    largest.key = (const uint8_t *)"0123456789abcdef";
    largest.sessions = 64;
    largest.parallel = (uint8_t)(requests < 8 ? requests : 8);
    int bytes = QUORING_BYTES(nodes, frame, log_pages, requests);
    return memory(config) <= bytes &&
           memory(largest) <= bytes + QUORING_KEY_BYTES + (64 - 8) * QUORING_SESSION_BYTES +
                                  (largest.parallel - 1) * QUORING_PARALLEL_BYTES;
}

static void check_link(const char *name, quoring_config_t linked, int declared)
{
    int added = memory(linked) - memory(config);
    CHECK(added <= declared);
    CHECK((int)quoring_witness_memory(&linked) <= QUORING_WITNESS_BYTES + declared);
    if (config.nodes == 3 && config.frame == 256) print_value(name, (uint32_t)added);
}

static void check_links(int nodes, int frame)
{
    const quoring_can_t can = {.option.size = sizeof can};
    const quoring_rs485_t line = {.option.size = sizeof line,
                                  .baud = 115200,
                                  .read = (size_t (*)(void *, void *, size_t))never_called,
                                  .write = (int (*)(void *, const void *, size_t))never_called};
    quoring_config_t linked = config;
    quoring_links_t links;
    CHECK(quoring_witness_memory(&config) <= QUORING_WITNESS_BYTES);
    quoring_add_rs485(&linked, &line);
    check_link("RS485", linked, QUORING_RS485_BYTES(frame));
    quoring_add_can(&linked, &can);
    check_link("CAN", linked, QUORING_CAN_BYTES(nodes, frame));
    quoring_add_second_can(&linked, &links, &can);
    check_link("SECOND_CAN", linked, 2 * QUORING_CAN_BYTES(nodes, frame) + QUORING_LINKS_BYTES);
    linked.key = (const uint8_t *)"0123456789abcdef";
    quoring_add_second_sealed_can(&linked, &links, &can);
    check_link("SECOND_SEALED_CAN", linked, 2 * QUORING_CAN_BYTES(nodes, frame) + QUORING_LINKS_BYTES + QUORING_KEY_BYTES);
    quoring_add_sealed_can(&linked, &can);
    check_link("SEALED_CAN", linked, QUORING_CAN_BYTES(nodes, frame) + QUORING_KEY_BYTES);
}

int main(void)
{
    uint32_t unbounded = 0;
    EACH(nodes, 1, 2, 3, 5, 8) {
        EACH(frame, 128, 144, 256, 272, 512, 1024, 1472, 2048, 4096) {
            EACH(log_pages, 3, 8, 64, 255) {
                EACH(requests, 1, 4, 32) {
                    measure(*nodes, *frame, *log_pages, *requests);
                    unbounded += !is_bounded(*nodes, *frame, *log_pages, *requests);
                }
            }
            check_links(*nodes, *frame);
        }
    }
    print_value("QUORING_BASE_BYTES", (uint32_t)base);
    print_value("QUORING_PEER_BYTES", (uint32_t)peer);
    print_value("QUORING_KEY_BYTES", (uint32_t)key);
    print_value("QUORING_SESSION_BYTES", (uint32_t)session);
    print_value("QUORING_PARALLEL_BYTES", (uint32_t)parallel);
    CHECK(unbounded == 0);
    CHECK(base <= QUORING_BASE_BYTES && peer <= QUORING_PEER_BYTES && key <= QUORING_KEY_BYTES);
    CHECK(session <= QUORING_SESSION_BYTES && parallel <= QUORING_PARALLEL_BYTES);
    finish("done\n");
}

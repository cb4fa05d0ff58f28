/* Checks that the macros of the headers declare enough memory for every configuration, on a host or
 * on an emulated Cortex-M3. It compiles with the headers of each release.
 *
 * The memory is a sum of pieces. Each one is linear in each size, except that the ring grows in
 * steps of the frame size. So the headroom is smallest at the ends of the ranges and of the steps.
 * The first sweep combines all of those. The second one finds padding: it takes one size at a time
 * through its whole range.
 */
#include "quoring.h"
#if __has_include("quoring_links.h")
#include "quoring_links.h"
#endif
#if __has_include("quoring_witness.h")
#include "quoring_can.h"
#include "quoring_rs485.h"
#include "quoring_time.h"
#include "quoring_updates.h"
#include "quoring_witness.h"
#endif

#ifdef __arm__
static void host_call(int number, const void *argument)
{
    __asm__ volatile("mov r0, %0; mov r1, %1; bkpt 0xAB" : : "r"(number), "r"(argument) : "r0", "r1", "memory");
}
static void say(const char *text) { host_call(4, text); }
int main(void);
void reset(void) { host_call(0x18, (const void *)(main() == 0 ? 0x20026 : 0x20023)); }
__attribute__((section(".vectors"), used)) static const void *const vectors[] = {(void *)0x400000, (void *)reset};
#else
#include <stdio.h>
static void say(const char *text) { fputs(text, stdout); }
#endif

static void say_number(const char *name, long number)
{
    char digit[2] = {(char)('0' + number % 10), 0};
    number > 9 ? say_number(name, number / 10) : say(name);
    say(digit);
}

#define EACH(value, ...) for (const int *value = (const int[]){__VA_ARGS__, 0}; *value != 0; value++)

/* A serial line with quoring_serial.h is a link for datagrams. */
typedef enum { NO_LINK, DATAGRAMS, RS485, CAN, SEALED_CAN } link_t;

typedef struct {
    int nodes, frame, log_pages, word_size, requests, sessions, parallel;
    link_t first, second;
    bool has_key, is_witness;
} setup_t;

static long checked, least_headroom = 1L << 30;
static setup_t tightest;

/* No callback is called. */
static void never(void) {}
#define NEVER ((void *)never)

#ifdef QUORING_WITNESS_BYTES
static const quoring_can_t can = {.option.size = sizeof can, .first_id = 0x680, .bit_rate = 1000000, .send = NEVER, .receive = NEVER};
static const quoring_rs485_t line = {.option.size = sizeof line, .baud = 1000000, .read = NEVER, .write = NEVER};

static long link_bytes(const setup_t *setup, link_t link)
{
    return link == RS485 ? QUORING_RS485_BYTES(setup->frame) : link >= CAN ? QUORING_CAN_BYTES(setup->nodes, setup->frame) : 0;
}

/* Makes the additions, and returns the bytes that the macros declare for them. */
static long add_all(const setup_t *setup, quoring_config_t *config)
{
    static const quoring_time_t time = {.option.size = sizeof time, .deadline = NEVER, .on_deadline = NEVER};
    static const quoring_versions_t versions = {.option.size = sizeof versions, .known = 1};
    static const quoring_digests_t digests = {.option.size = sizeof digests};
    static const quoring_witness_option_t witness = {.option.size = sizeof witness, .id = 2};
    long bytes = QUORING_TIME_BYTES + QUORING_VERSIONS_BYTES + QUORING_DIGESTS_BYTES + link_bytes(setup, setup->first);
    quoring_add_time(config, &time);
    quoring_add_versions(config, &versions);
    quoring_add_digests(config, &digests);
    if (setup->nodes == 3) quoring_add_witness(config, &witness);
    if (setup->first == RS485) quoring_add_rs485(config, &line);
    if (setup->first == CAN) quoring_add_can(config, &can);
    if (setup->first == SEALED_CAN) quoring_add_sealed_can(config, &can);
#ifdef QUORING_LINKS_BYTES
    static quoring_links_t links;
    if (setup->second == DATAGRAMS) quoring_add_second_link(config, &links, &config->link);
    if (setup->second == RS485) quoring_add_second_rs485(config, &links, &line);
    if (setup->second == CAN) quoring_add_second_can(config, &links, &can);
    if (setup->second == SEALED_CAN) quoring_add_second_sealed_can(config, &links, &can);
    if (setup->second != NO_LINK) bytes += QUORING_LINKS_BYTES + link_bytes(setup, setup->second);
#endif
    return bytes;
}
#endif

/* Returns whether the headers have this setup, and allow it. */
static bool is_valid(const setup_t *setup)
{
#ifndef QUORING_WITNESS_BYTES
    if (setup->first != DATAGRAMS || setup->is_witness) return false;
#endif
#ifndef QUORING_LINKS_BYTES
    if (setup->second != NO_LINK) return false;
#endif
    if (setup->first == SEALED_CAN && setup->second != NO_LINK && setup->second != SEALED_CAN) return false;
    if ((setup->first == SEALED_CAN || setup->second == SEALED_CAN) && !setup->has_key) return false;
    if (setup->is_witness && setup->nodes != 3) return false;
    return setup->parallel <= setup->requests && setup->nodes - 1 + setup->parallel <= setup->sessions;
}

static void check(const setup_t *setup)
{
    static uint8_t state[8];
    quoring_config_t config = {
        .size = sizeof config, .cluster = 1, .nodes = setup->nodes, .id = setup->is_witness ? 2 : 0, .frame = setup->frame,
        .requests = setup->requests, .sessions = setup->sessions, .parallel = setup->parallel, .random = 1,
        .election_timeout_us = 60000000, .lease_drift_ppm = 200, .key = setup->has_key ? (const uint8_t *)"known to us only" : NULL,
        .now_us = NEVER, .link = {NULL, NEVER, NEVER}, .app = {.apply = NEVER, .state = state, .state_size = sizeof state},
        .flash = {.page_size = 16384, .word_size = setup->word_size, .log_pages = setup->log_pages, .snapshot_pages = 1,
                  .read = NEVER, .write = NEVER, .erase = NEVER},
    };
    size_t (*memory)(const quoring_config_t *) = quoring_memory;
    long declared = QUORING_BYTES(setup->nodes, setup->frame, setup->log_pages, setup->requests) +
                    (setup->sessions > 8 ? setup->sessions - 8 : 0) * QUORING_SESSION_BYTES + (setup->parallel - 1) * QUORING_PARALLEL_BYTES;
#ifdef QUORING_WITNESS_BYTES
    if (setup->is_witness) memory = quoring_witness_memory, declared = QUORING_WITNESS_BYTES;
    declared += add_all(setup, &config);
#endif
    declared += setup->has_key * QUORING_KEY_BYTES;
    declared = (declared + 7) / 8 * 8; /* as in QUORING_MEMORY_OF */
    /* The library returns 0 for a configuration that it refuses. */
    long needed = (long)memory(&config), headroom = needed > 0 ? declared - needed : -declared;
    if (headroom < least_headroom) least_headroom = headroom, tightest = *setup;
    checked++;
}

/* Checks the sizes with all links, with and without a key, for a node and for a witness. */
static void check_sizes(setup_t setup)
{
    for (setup.first = DATAGRAMS; setup.first <= SEALED_CAN; setup.first++) {
        for (setup.second = NO_LINK; setup.second <= SEALED_CAN; setup.second++) {
            for (int bits = 0; bits < 4; bits++) {
                setup.has_key = bits & 1, setup.is_witness = bits & 2;
                if (is_valid(&setup)) check(&setup);
            }
        }
    }
}

static void sweep_corners(int nodes)
{
    EACH(frame, 128, 144, 256, 272, 512, 528, 1024, 1040, 2048, 2064, 4096)
    EACH(log_pages, 3, 1000)
    EACH(requests, 1, 8, 32)
    EACH(sessions, 8, 1000)
    EACH(parallel, 1, 8)
    check_sizes((setup_t){.nodes = nodes, .frame = *frame, .log_pages = *log_pages, .word_size = 8, .requests = *requests,
                          .sessions = *sessions, .parallel = *parallel});
}

static void sweep_ranges(int nodes)
{
    const setup_t least = {.nodes = nodes, .frame = 128, .log_pages = 3, .word_size = 8, .requests = 1, .sessions = 8, .parallel = 1};
    setup_t setup;
    for (setup = least; setup.frame <= 4096; setup.frame += 16) check_sizes(setup);
    for (setup = least; setup.log_pages <= 16; setup.log_pages++) check_sizes(setup);
    for (setup = least, setup.word_size = 1; setup.word_size <= 32; setup.word_size *= 2) check_sizes(setup);
    for (setup = least; setup.requests <= 32; setup.requests++) check_sizes(setup);
    for (setup = least, setup.sessions = 1; setup.sessions <= 16; setup.sessions++) check_sizes(setup);
    for (setup = least; setup.parallel <= 8; setup.requests = ++setup.parallel, setup.sessions++) check_sizes(setup);
}

int main(void)
{
    static const char *const LINKS[] = {"none", "datagrams", "RS-485", "CAN", "sealed CAN"};
    for (int nodes = 1; nodes <= 8; nodes++) sweep_corners(nodes), sweep_ranges(nodes);
    say_number("of ", checked), say(" configurations, the tightest one ");
    say_number(least_headroom < 0 ? "lacks " : "spares ", least_headroom < 0 ? -least_headroom : least_headroom);
    say(tightest.is_witness ? " bytes: a witness" : " bytes: a node"), say(tightest.has_key ? " with a key" : "");
    say_number(", nodes ", tightest.nodes), say_number(", frame ", tightest.frame), say_number(", log_pages ", tightest.log_pages);
    say_number(", word_size ", tightest.word_size), say_number(", requests ", tightest.requests);
    say_number(", sessions ", tightest.sessions), say_number(", parallel ", tightest.parallel);
    say(", first link "), say(LINKS[tightest.first]), say(", second link "), say(LINKS[tightest.second]), say("\n");
    return least_headroom < 0;
}

/* Checks that the macros of the headers declare enough memory, on a host or on an emulated
 * Cortex-M3. Objects that were built with the released macros have no more than that. */
#include <string.h>
#include "quoring_can.h"
#include "quoring_rs485.h"
#include "quoring_time.h"
#include "quoring_updates.h"
#include "quoring_witness.h"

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

enum { DATAGRAMS, CAN, SEALED_CAN, RS485, LINKS };

/* No callback is called. */
static void never(void) {}
#define NEVER ((void *)never)

static void say_number(const char *name, size_t number)
{
    char digit[2] = {(char)('0' + number % 10), 0};
    number > 9 ? say_number(name, number / 10) : say(name);
    say(digit);
}

#ifndef HAS_OWN_MAIN
static bool fits(uint8_t nodes, uint16_t frame, uint16_t pages, uint8_t requests, int link, bool has_key, bool is_witness)
{
    static uint8_t state[8];
    quoring_config_t config = {
        .size = sizeof config, .cluster = 1, .nodes = nodes, .frame = frame, .requests = requests, .random = 1,
        .election_timeout_us = 60000000, .lease_drift_ppm = 200, .key = has_key ? (const uint8_t *)"known to us only" : NULL,
        .sessions = requests > 4 ? 20 : 8, .parallel = requests > 4 ? 3 : 1, .now_us = NEVER, .link = {NULL, NEVER, NEVER},
        .flash = {.page_size = 16384, .word_size = 8, .log_pages = pages, .snapshot_pages = 1, .read = NEVER, .write = NEVER, .erase = NEVER},
        .app = {.apply = NEVER, .state = state, .state_size = sizeof state},
    };
    const quoring_can_t can = {.option.size = sizeof can, .first_id = 0x680, .bit_rate = 1000000, .send = NEVER, .receive = NEVER};
    const quoring_rs485_t line = {.option.size = sizeof line, .baud = 1000000, .read = NEVER, .write = NEVER};
    const quoring_time_t time = {.option.size = sizeof time, .deadline = NEVER, .on_deadline = NEVER};
    const quoring_versions_t versions = {.option.size = sizeof versions, .known = 1};
    const quoring_digests_t digests = {.option.size = sizeof digests};
    const quoring_witness_option_t witness = {.option.size = sizeof witness, .id = 2};
    size_t needed, declared = QUORING_BYTES(nodes, frame, pages, requests) +
                              QUORING_TIME_BYTES + QUORING_VERSIONS_BYTES + QUORING_DIGESTS_BYTES +
                              (config.sessions - 8) * QUORING_SESSION_BYTES + (config.parallel - 1) * QUORING_PARALLEL_BYTES;
    if (is_witness) declared = QUORING_WITNESS_BYTES, config.id = witness.id;
    if (nodes == 3) quoring_add_witness(&config, &witness);
    if (has_key) declared += QUORING_KEY_BYTES;
    if (link == RS485) declared += QUORING_RS485_BYTES(frame), quoring_add_rs485(&config, &line);
    if (link == CAN || link == SEALED_CAN) {
        declared += QUORING_CAN_BYTES(nodes, frame);
        (link == CAN ? quoring_add_can : quoring_add_sealed_can)(&config, &can);
    }
    quoring_add_time(&config, &time), quoring_add_versions(&config, &versions), quoring_add_digests(&config, &digests);
    needed = is_witness ? quoring_witness_memory(&config) : quoring_memory(&config);
    if (needed > 0 && needed <= declared) return true;
    say(is_witness ? "a witness" : "a node");
    say_number(" needs ", needed), say_number(" bytes, and has ", declared), say_number(": nodes ", nodes), say_number(", frame ", frame);
    say_number(", log_pages ", pages), say_number(", requests ", requests), say_number(", link ", link), say(has_key ? ", a key\n" : "\n");
    return false;
}

int main(void)
{
    for (int link = 0; link < LINKS; link++) {
        for (int has_key = link == SEALED_CAN; has_key < 2; has_key++) {
            for (uint16_t frame = 128; frame <= 4096; frame *= 2) {
                if (!fits(3, frame, 3, 1, link, has_key, true)) return 1;
                for (uint8_t nodes = 1; nodes <= 8; nodes++) {
                    if (!fits(nodes, frame, 3, 1, link, has_key, false) || !fits(nodes, frame, 8, 4, link, has_key, false)) return 1;
                    if (!fits(nodes, frame, 64, 32, link, has_key, false)) return 1;
                }
            }
        }
    }
    return 0;
}
#endif

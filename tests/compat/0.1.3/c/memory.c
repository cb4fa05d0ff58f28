/* Checks that the macros declare enough memory for two links, on a host or on a Cortex-M3. */
#define HAS_OWN_MAIN
#include "../../0.1.2/c/memory.c" /* for `say`, `NEVER` and the start of the chip */
#include "quoring_links.h"

static bool fits_two(uint8_t nodes, uint16_t frame, int second, bool has_key, bool is_witness)
{
    static uint8_t state[8];
    static quoring_links_t links;
    quoring_config_t config = {
        .size = sizeof config, .cluster = 1, .nodes = nodes, .frame = frame, .requests = 4, .random = 1, .id = is_witness ? 2 : 0,
        .election_timeout_us = 60000000, .key = has_key ? (const uint8_t *)"known to us only" : NULL, .now_us = NEVER,
        .flash = {.page_size = 16384, .word_size = 8, .log_pages = 8, .snapshot_pages = 1, .read = NEVER, .write = NEVER, .erase = NEVER},
        .app = {.apply = NEVER, .state = state, .state_size = sizeof state},
    };
    const quoring_can_t can = {.option.size = sizeof can, .first_id = 0x680, .bit_rate = 1000000, .send = NEVER, .receive = NEVER};
    const quoring_rs485_t line = {.option.size = sizeof line, .baud = 1000000, .read = NEVER, .write = NEVER};
    const quoring_link_t link = {NULL, NEVER, NEVER};
    const quoring_witness_option_t witness = {.option.size = sizeof witness, .id = 2};
    size_t needed, declared = (is_witness ? QUORING_WITNESS_BYTES : QUORING_BYTES(nodes, frame, 8, 4)) + QUORING_CAN_BYTES(nodes, frame) +
                              QUORING_LINKS_BYTES + has_key * QUORING_KEY_BYTES;
    if (is_witness) quoring_add_witness(&config, &witness);
    quoring_add_can(&config, &can);
    if (second == DATAGRAMS) quoring_add_second_link(&config, &links, &link);
    else if (second == RS485) declared += QUORING_RS485_BYTES(frame), quoring_add_second_rs485(&config, &links, &line);
    else declared += QUORING_CAN_BYTES(nodes, frame), (second == CAN ? quoring_add_second_can : quoring_add_second_sealed_can)(&config, &links, &can);
    needed = is_witness ? quoring_witness_memory(&config) : quoring_memory(&config);
    if (needed > 0 && needed <= declared) return true;
    say(is_witness ? "a witness" : "a node");
    say_number(" needs ", needed), say_number(" bytes, and has ", declared), say_number(": nodes ", nodes), say_number(", frame ", frame);
    say_number(", second link ", second), say(has_key ? ", a key\n" : "\n");
    return false;
}

int main(void)
{
    for (int second = 0; second < LINKS; second++) {
        for (int has_key = second == SEALED_CAN; has_key < 2; has_key++) {
            for (uint16_t frame = 128; frame <= 4096; frame *= 2) {
                if (!fits_two(3, frame, second, has_key, true)) return 1;
                for (uint8_t nodes = 2; nodes <= 8; nodes++) {
                    if (!fits_two(nodes, frame, second, has_key, false)) return 1;
                }
            }
        }
    }
    return 0;
}

/* A product on one board, which `check` compiles with the headers of each release that has a
 * controller, and links with the controller of the working tree. It uses only the API of 0.1.4.
 *
 * It fails if the controller writes behind one of the product's structures, or if a value does not
 * get from the input through a command to the output. */
#include <stdio.h>
#include <string.h>

#include "quoring_controller.h"

enum { MS = 1000, PAGE = 1024, LOG_PAGES = 5, FRAME = 128, SENSOR = 0x181, ACTUATOR = 0x202, LEVEL = 20 };
enum { CANARY = 0x5A, CANARY_BYTES = 256 };

#define WITH_CANARY(type) struct { type value; uint8_t canary[CANARY_BYTES]; }

static WITH_CANARY(quoring_input_t) input = {.value = {.id = SENSOR, .size = 1, .timeout_us = 300 * MS}};
static WITH_CANARY(quoring_output_t) output = {.value = {.id = ACTUATOR, .size = 1, .period_us = 50 * MS}};
static WITH_CANARY(quoring_command_t) command;
static WITH_CANARY(quoring_board_t) board;
static WITH_CANARY(quoring_config_t) config;

static const struct {
    const char *type;
    uint8_t *bytes;
} CANARIES[] = {
    {"quoring_input_t", input.canary}, {"quoring_output_t", output.canary}, {"quoring_command_t", command.canary},
    {"quoring_board_t", board.canary}, {"quoring_config_t", config.canary},
};
enum { CANARY_COUNT = sizeof CANARIES / sizeof *CANARIES };

static QUORING_MEMORY(memory, 1, FRAME, LOG_PAGES, 4);
static uint8_t cells[(LOG_PAGES + 2) * PAGE], state, response_byte, sent_byte;
static uint64_t now;

static size_t apply(void *context, const void *bytes, size_t size, uint8_t *response)
{
    (void)context, (void)size;
    state = response[0] = *(const uint8_t *)bytes;
    return 1;
}

static void control(uint64_t now_us)
{
    (void)now_us;
    if (command.value.has_ended && command.value.result == QUORING_OK) response_byte = command.value.response[0];
    if (state != input.value.data[0]) quoring_controller_submit(&command.value, input.value.data, 1);
    output.value.data[0] = state;
}

static int send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    (void)flags, (void)end_us;
    if (frame->id == ACTUATOR) sent_byte = frame->data[0];
    return QUORING_OK;
}

static uint64_t now_us(void *context) { return (void)context, now; }
static int flash_read(void *context, uint32_t at, void *bytes, size_t size) { return (void)context, memcpy(bytes, cells + at, size), 0; }
static int flash_write(void *context, uint32_t at, const void *bytes, size_t size) { return (void)context, memcpy(cells + at, bytes, size), 0; }
static int flash_erase(void *context, uint32_t at) { return (void)context, memset(cells + at, 0xFF, PAGE), 0; }
static int link_send(void *context, uint8_t to, const void *message, size_t size) { return (void)context, (void)to, (void)message, (void)size, 0; }
static size_t link_receive(void *context, void *message, size_t size) { return (void)context, (void)message, (void)size, 0; }

static int open_controller(void)
{
    board.value = (quoring_board_t){.memory = memory, .memory_size = sizeof memory, .send_until = {send_until}};
    config.value = (quoring_config_t){
        .size = sizeof config.value, .cluster = 7, .nodes = 1, .frame = FRAME, .lease_drift_ppm = 200, .random = 1, .now_us = now_us,
        .app = {.apply = apply, .state = &state, .state_size = sizeof state},
        .link = {.send = link_send, .receive = link_receive},
        .flash = {.page_size = PAGE, .word_size = 8, .log_pages = LOG_PAGES, .snapshot_pages = 1,
                  .read = flash_read, .write = flash_write, .erase = flash_erase},
    };
    quoring_add_input(&input.value);
    quoring_add_output(&output.value);
    return quoring_controller_open(&board.value, &config.value, control);
}

static bool are_canaries_intact(void)
{
    for (int canary = 0; canary < CANARY_COUNT; canary++) {
        for (int at = 0; at < CANARY_BYTES; at++) {
            if (CANARIES[canary].bytes[at] == CANARY) continue;
            printf("the controller writes behind a %s\n", CANARIES[canary].type);
            return false;
        }
    }
    return true;
}

int main(void)
{
    memset(cells, 0xFF, sizeof cells);
    for (int canary = 0; canary < CANARY_COUNT; canary++) memset(CANARIES[canary].bytes, CANARY, CANARY_BYTES);
    int result = open_controller();
    if (result != QUORING_OK) return printf("the controller does not open: %s\n", quoring_text(result)), 1;
    for (; now < 8000 * MS; now += 10 * MS) {
        quoring_controller_hear(&(quoring_can_frame_t){.id = SENSOR, .size = 1, .data = {LEVEL}}, 0);
        quoring_controller_step();
        if (!are_canaries_intact()) return 1;
    }
    if (quoring_controller_drives() && response_byte == LEVEL && sent_byte == LEVEL) return 0;
    printf("for the input %d, the response is %d and the output %d; the reason is %d\n", LEVEL, response_byte, sent_byte,
           quoring_controller_reason().kind);
    return 1;
}

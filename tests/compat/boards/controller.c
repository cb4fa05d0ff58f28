/* One of three boards with the controller and its service. Bus and clock are standard input and
 * output: `scenarios/controllers.py` describes the lines.
 *
 *     controller ID FILE CHIP KIND
 *
 * The state is a sum, which the active node sends to an actuator while it hears a sensor. Board 1
 * has a CRC function. CHIP is ignored. KIND may contain `fd` for CAN FD, and `time` for timestamps.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "quoring_controller.h"
#include "quoring_time.h"

enum { NODES = 3, FRAME = 128, PAGE = 1024, LOG_PAGES = 5, WAITING = 1024, FIRST_ID = 0x680, HEALTH_ID = 0x330 };

static QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, LOG_PAGES, 4) + QUORING_CAN_BYTES(NODES, FRAME));
static uint8_t cells[(LOG_PAGES + 3) * PAGE]; /* with two snapshots, and the id of the machine */
static quoring_can_frame_t inbox[WAITING];
static unsigned taken, arrived, checksums, applies;
static uint32_t sum, wanted;
static uint64_t now;
static bool is_pressed, is_unfit, is_jammed, is_reset;

static quoring_input_t sensor = {.id = 0x181, .size = 1, .timeout_us = 300000};
static quoring_output_t actuator = {.id = 0x202, .size = 4, .period_us = 50000};
static quoring_command_t adding = {.within_us = 5000000};

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)size;
    applies++;
    sum += *(const uint8_t *)command;
    memcpy(response, &sum, sizeof sum);
    return sizeof sum;
}

#if QUORING_VERSION < 200
#define quoring_controller_submit_local quoring_controller_submit
#endif

static void control(uint64_t now_us)
{
    const uint8_t number = (uint8_t)wanted;
    uint32_t response;
    (void)now_us;
    if (number != 0 && quoring_controller_submit_local(&adding, &number, sizeof number)) wanted = 0;
    memcpy(&response, adding.response, sizeof response);
    if (adding.has_ended) printf("sum %" PRId64 "\n", adding.result == QUORING_OK ? (int64_t)response : adding.result);
    if (is_unfit) quoring_controller_unfit();
    memcpy(actuator.data, &sum, sizeof sum);
}

static uint32_t crc32c(uint32_t crc, const void *bytes, size_t size)
{
    checksums++;
    crc = ~crc;
    for (size_t bit = 0; bit < 8 * size; bit++) crc = crc >> 1 ^ ((crc ^ ((const uint8_t *)bytes)[bit / 8] >> bit % 8) & 1) * 0x82F63B78;
    return ~crc;
}

uint32_t quoring_port_margin_us(void) { return 0; }
static uint64_t now_us(void *context) { return (void)context, now; }
static int flash_read(void *context, uint32_t offset, void *bytes, size_t size) { return (void)context, memcpy(bytes, cells + offset, size), 0; }
static int flash_write(void *context, uint32_t offset, const void *bytes, size_t size) { return (void)context, memcpy(cells + offset, bytes, size), 0; }
static bool is_begin_pressed(void) { return is_pressed; }
static void reset(void) { is_reset = true, printf("reset\n"); }

static int flash_erase(void *context, uint32_t offset)
{
    (void)context;
    if (is_jammed) return now += 1000, QUORING_BUSY;
    memset(cells + offset, 0xFF, PAGE);
    return 0;
}

static int can_send(void *context, const quoring_can_frame_t *frame)
{
    (void)context;
    printf("frame %" PRIX32 " #", frame->id);
    for (unsigned i = 0; i < frame->size; i++) printf("%02X", frame->data[i]);
    return printf("\n") < 0;
}

static int send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us) { return (void)flags, (void)end_us, can_send(NULL, frame); }

static int can_receive(void *context, quoring_can_frame_t *frame)
{
    (void)context;
    if (taken == arrived) return QUORING_BUSY;
    *frame = inbox[taken++ % WAITING];
    return 0;
}

static void hear(unsigned id, const char *hex)
{
    quoring_can_frame_t frame = {.id = id};
    for (unsigned byte; sscanf(hex + 2 * frame.size, "%2x", &byte) == 1;) frame.data[frame.size++] = (uint8_t)byte;
    if ((id & QUORING_CAN_MASK) != FIRST_ID) quoring_controller_hear(&frame, 0);
    else if (arrived - taken < WAITING) inbox[arrived++ % WAITING] = frame;
}

static int refused_messages(void)
{
    quoring_t *node = quoring_controller_node();
    quoring_counter_t counter;
    int refused = 0;
    for (uint32_t number = 0; node && quoring_counter(node, number, &counter) == QUORING_OK; number++) {
        if (!strcmp(counter.name, "damaged") || !strcmp(counter.name, "version")) refused += (int)counter.count;
    }
    return refused;
}

int main(int count, char **words)
{
    static const quoring_board_t board = {
        .memory = memory, .memory_size = sizeof memory, .send_until = {send_until}, .is_begin_pressed = is_begin_pressed, .reset = reset,
    };
    static quoring_config_t config = {
        .size = sizeof config, .nodes = NODES, .frame = FRAME, .election_timeout_us = 400000, .lease_drift_ppm = 200, .snapshot_after = 25,
        .now_us = now_us, .app = {.apply = apply, .state = &sum, .state_size = sizeof sum},
        .flash = {.page_size = PAGE, .word_size = 8, .log_pages = LOG_PAGES + 1, .snapshot_pages = 1, .writes_in_order = true,
                  .read = flash_read, .write = flash_write, .erase = flash_erase},
    };
    quoring_can_t can = {.option.size = sizeof can, .first_id = FIRST_ID, .bit_rate = 500000, .keeps_order = true, .send = can_send, .receive = can_receive};
    const quoring_crc_t crc = {.option.size = sizeof crc, .crc32c = crc32c};
    const quoring_time_t time = {.option.size = sizeof time};
    char line[256], hex[256];
    unsigned number;
    FILE *file;
    if (count != 5 || scanf("random %u", &number) != 1) return 2;
    config.random = number;
    config.id = (uint8_t)atoi(words[1]);
    memset(cells, 0xFF, sizeof cells);
    if ((file = fopen(words[2], "rb")) && (fread(cells, 1, sizeof cells, file) == 0 || fclose(file))) return 2;
    if (strstr(words[4], "fd")) can.flags = QUORING_CAN_FD;
    if (strstr(words[4], "time")) quoring_add_time(&config, &time);
    quoring_add_can(&config, &can);
    if (config.id == 1) quoring_add_crc(&config, &crc);
    quoring_add_input(&sensor);
    quoring_add_output(&actuator);
    quoring_add_service(HEALTH_ID, 0);
#if QUORING_VERSION >= 200
    quoring_omit_stop_command();
#endif
    if (quoring_controller_open(&board, &config, control) != QUORING_OK) return 2;
    printf("started\n");
    fflush(stdout);
    while (fgets(line, sizeof line, stdin)) {
        if (sscanf(line, "frame %x %255s", &number, hex) == 2) hear(number, hex + 1);
        else if (sscanf(line, "add %u", &number) == 1) wanted = number;
        else if (sscanf(line, "begin %u", &number) == 1) is_pressed = number;
        else if (sscanf(line, "unfit %u", &number) == 1) is_unfit = number;
        else if (!strcmp(line, "jam\n")) is_jammed = true;
        else if (sscanf(line, "run %u", &number) == 1) {
            quoring_status_t status = {.tolerates_failure = false};
            uint64_t next, end = now + number;
            while (!is_reset && (next = quoring_controller_step()) < end) now = next > now ? next : now + 1;
            if (now < end) now = end;
            if (quoring_controller_node()) quoring_status(quoring_controller_node(), &status);
            printf("state sum=%" PRIu32 " drives=%d ready=%d reason=%d halt=%d refused=%d checksums=%u applies=%u\nok\n", sum,
                   quoring_controller_drives(), status.tolerates_failure, quoring_controller_reason().kind,
                   quoring_controller_reason().error, refused_messages(), checksums, applies);
            fflush(stdout);
        }
    }
    return !(file = fopen(words[2], "wb")) || fwrite(cells, sizeof cells, 1, file) == 0 || fclose(file); /* the power fails */
}

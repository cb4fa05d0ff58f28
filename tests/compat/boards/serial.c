/* One of three boards that add numbers. Its flash is a file, and its serial line and its clock are
 * standard input and output: `scenarios/rack.py` describes the lines.
 *
 *     serial ID FILE CHIP flash|fram
 *
 * `flash` has words of 8 bytes, a key, the output lease, and a state in one piece. `fram` has none of these.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "quoring.h"
#include "quoring_serial.h"

enum { NODES = 3, FRAME = 256, PAGE = 2048, LOG_PAGES = 6, SNAPSHOT_PAGES = 1, REQUESTS = 4, WAITING = 256 };

static QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, LOG_PAGES, REQUESTS) + QUORING_KEY_BYTES);
static struct { uint64_t sum, count; uint8_t last[84]; } state;
static uint8_t flash[(LOG_PAGES + 2 * SNAPSHOT_PAGES) * PAGE];
static struct { uint8_t bytes[FRAME]; size_t size; } inbox[WAITING];
static unsigned taken, arrived;
static uint64_t now;

static size_t apply(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    uint32_t number;
    (void)context;
    if (size < sizeof number) return 0;
    memcpy(&number, command, sizeof number);
    state.sum += number;
    state.last[state.count++ % sizeof state.last] = (uint8_t)size;
    memcpy(response, &state.sum, sizeof state.sum);
    return sizeof state.sum;
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    if (size > sizeof state - offset) size = sizeof state - offset;
    memcpy(bytes, (uint8_t *)context + offset, size);
    return size;
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    if (offset + size > sizeof state) return -1;
    memcpy((uint8_t *)context + offset, bytes, size);
    return 0;
}

static int flash_read(void *context, uint32_t offset, void *bytes, size_t size)
{
    (void)context;
    memcpy(bytes, flash + offset, size);
    return 0;
}

static int flash_write(void *context, uint32_t offset, const void *bytes, size_t size)
{
    (void)context;
    memcpy(flash + offset, bytes, size);
    return 0;
}

static int flash_erase(void *context, uint32_t offset)
{
    static bool has_begun;
    (void)context;
    if ((has_begun = !has_begun)) return QUORING_BUSY;
    memset(flash + offset, 0xFF, PAGE);
    return 0;
}

static int link_send(void *context, uint8_t to, const void *frame, size_t size)
{
    uint8_t line[QUORING_SERIAL_BYTES(FRAME)];
    size_t i, length = quoring_serial_encode(frame, size, line);
    (void)context;
    printf("frame %u ", to);
    for (i = 0; i < length; i++) printf("%02x", line[i]);
    printf("\n");
    return 0;
}

static size_t link_receive(void *context, void *frame, size_t size)
{
    unsigned slot = taken % WAITING;
    (void)context;
    if (taken == arrived) return 0;
    taken++;
    if (size > inbox[slot].size) size = inbox[slot].size;
    memcpy(frame, inbox[slot].bytes, size);
    return size;
}

static uint64_t now_us(void *context) { return *(uint64_t *)context; }

static void take_bytes(const char *hex)
{
    static uint8_t buffer[QUORING_SERIAL_BUFFER(FRAME)];
    static quoring_serial_t serial = {.buffer = buffer, .size = sizeof buffer};
    unsigned byte;
    for (; sscanf(hex, "%2x", &byte) == 1; hex += 2) {
        size_t size = quoring_serial_decode(&serial, (uint8_t)byte);
        if (size == 0 || arrived - taken == WAITING) continue;
        memcpy(inbox[arrived % WAITING].bytes, buffer, size);
        inbox[arrived++ % WAITING].size = size;
    }
}

static void print_state(quoring_t *node)
{
    quoring_status_t status;
    quoring_counter_t counter;
    uint32_t number, refused = 0;
    quoring_status(node, &status);
    for (number = 0; quoring_counter(node, number, &counter) == QUORING_OK; number++) {
        if (!strcmp(counter.name, "damaged") || !strcmp(counter.name, "version")) refused += counter.count;
    }
    printf("state sum=%" PRIu64 " count=%" PRIu64 " rest=%08" PRIx32, state.sum, state.count,
           quoring_crc32c(0, state.last, sizeof state.last));
    printf(" leads=%d drives=%d ready=%d worn=%u refused=%" PRIu32 " halt=%d\n", status.role == QUORING_LEADER,
           quoring_may_drive(node, now), status.tolerates_failure, status.worn_pages, refused, (int)status.halt);
}

int main(int count, char **words)
{
    quoring_config_t config = {
        .size = sizeof config, .cluster = 0x53554D43, .nodes = NODES, .frame = FRAME, .requests = REQUESTS,
        .election_timeout_us = 200000, .snapshot_after = 25, .now_us = now_us, .clock_context = &now,
        .flash = {.page_size = PAGE, .log_pages = LOG_PAGES, .snapshot_pages = SNAPSHOT_PAGES, .writes_in_order = true,
                  .read = flash_read, .write = flash_write},
        .link = {NULL, link_send, link_receive},
        .app = {.context = &state, .apply = apply},
    };
    quoring_t *node;
    quoring_request_t request = 0;
    char line[1024], hex[1024];
    unsigned number;
    int result;
    FILE *file;
    if (count != 5) return 2;
    config.id = (uint8_t)atoi(words[1]);
    config.chip_id = words[3];
    config.chip_id_size = strlen(words[3]);
    if (!strcmp(words[4], "flash")) {
        config.key = (const uint8_t *)"known to us only";
        config.lease_drift_ppm = 200;
        config.flash.word_size = 8;
        config.flash.erase = flash_erase;
        config.flash.reads_back = true;
        config.app.state = &state;
        config.app.state_size = sizeof state;
    } else {
        config.flash.word_size = 1;
        config.flash.overwrites = true;
        config.app.save = save;
        config.app.restore = restore;
    }
    if (scanf("random %u", &number) != 1) return 2;
    config.random = number;
    if (!(file = fopen(words[2], "rb")) || fread(flash, sizeof flash, 1, file) != 1 || fclose(file)) return 2;
    result = quoring_start(&node, memory, sizeof memory, &config);
    if (result != QUORING_OK) return printf("refused %s\n", result == QUORING_E_OTHER_BOARD ? "other board" : quoring_text(result)) < 0;
    printf("started\n");
    fflush(stdout);
    while (fgets(line, sizeof line, stdin)) {
        if (sscanf(line, "frame %u %1023s", &number, hex) == 2) {
            if (number == config.id) take_bytes(hex);
        } else if (sscanf(line, "add %u", &number) == 1) {
            uint8_t command[160] = {0};
            uint32_t value = number;
            memcpy(command, &value, sizeof value);
            request = quoring_submit(node, command, 4 + number * 37 % 157);
        } else if (!strcmp(line, "state\n")) {
            print_state(node);
        } else if (sscanf(line, "run %u", &number) == 1) {
            uint64_t next, end = now + number, sum[QUORING_RESPONSE_LIMIT / 8];
            while ((next = quoring_poll(node)) < end) now = next > now ? next : now + 1;
            now = end;
            if (request != 0 && (result = quoring_result(node, request, sum, NULL)) != QUORING_BUSY) {
                if (result == QUORING_OK) printf("sum %" PRIu64 "\n", sum[0]);
                else printf("error %s\n", quoring_text(result));
                request = 0;
            }
            printf("ok\n");
            fflush(stdout);
        }
    }
    return 0;
}

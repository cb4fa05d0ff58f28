/* One of three boards on CAN that add numbers. Its bus and its clock are standard input and
 * output: `scenarios/can_boards.py` describes the lines.
 *
 *     can ID FILE CHIP flash|fram|pair [KNOWN HOLD]
 *
 * `flash` has classic CAN, time, a deadline and command versions, by default 1 and 0.
 * `fram` has the port for SPI FRAM, and CAN FD with a key. `pair` has two nodes with the log file
 * of the port for Linux, and a witness on flash. All have the lease.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "quoring_can.h"
#include "quoring_fram.h"
#include "quoring_linux.h"
#include "quoring_time.h"
#include "quoring_updates.h"
#include "quoring_witness.h"

#ifdef RELEASED
#define EVENT_TYPE exact_type
#else
#define EVENT_TYPE type
#endif

enum { NODES = 3, FRAME = 128, PAGE = 1024, LOG_PAGES = 5, REQUESTS = 4, WAITING = 1024, OPEN_US = 5000000 };

static QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, LOG_PAGES, REQUESTS) +
                                 QUORING_CAN_BYTES(NODES, FRAME) + QUORING_KEY_BYTES);
static struct { uint64_t sum, count, time, open_until, closings, version, timer_index; } state;
static uint8_t cells[8 * PAGE];
static quoring_can_frame_t inbox[WAITING];
static unsigned taken, arrived, differences;
static quoring_t *node;
static quoring_witness_t *witness;
static uint64_t now;

static size_t apply(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    const quoring_entry_t *entry = quoring_entry(node);
    uint32_t number;
    (void)context, (void)size;
    memcpy(&number, command, sizeof number);
    state.sum += entry->time_us >= state.time ? number : 0; /* the time never goes back */
    state.count++;
    state.time = entry->time_us;
    state.open_until = entry->time_us ? entry->time_us + OPEN_US : 0;
    state.version = entry->version;
    memcpy(response, &state.sum, sizeof state.sum);
    return sizeof state.sum;
}

static void on_deadline(void *context, uint64_t time_us)
{
    (void)context;
    state.closings += time_us >= state.open_until;
    state.open_until = 0;
    state.timer_index = quoring_entry(node)->index;
}

static uint64_t deadline(void *context) { return (void)context, state.open_until; }
static uint64_t now_us(void *context) { return (void)context, now; }

static int flash_read(void *context, uint32_t offset, void *bytes, size_t size)
{
    (void)context;
    memcpy(bytes, cells + offset, size);
    return 0;
}

static int flash_write(void *context, uint32_t offset, const void *bytes, size_t size)
{
    (void)context;
    memcpy(cells + offset, bytes, size);
    return 0;
}

static int flash_erase(void *context, uint32_t offset)
{
    (void)context;
    memset(cells + offset, 0xFF, PAGE);
    return 0;
}

/* A chip of 8 KiB with the commands WRITE, READ, WRDI, RDSR and WREN. */
static int fram_transfer(void *context, const uint8_t *head, size_t head_size, const void *out, void *in, size_t size)
{
    static bool is_enabled;
    size_t i, address = head_size == 3 ? (size_t)(head[1] << 8 | head[2]) : 0;
    (void)context;
    for (i = 0; i < size; i++) {
        if (head[0] == 2 && is_enabled) cells[(address + i) % sizeof cells] = ((const uint8_t *)out)[i];
        if (in) ((uint8_t *)in)[i] = head[0] == 3 ? cells[(address + i) % sizeof cells] : head[0] == 5 ? 2 * is_enabled : 0xFF;
    }
    if (head[0] == 2 || head[0] == 4 || head[0] == 6) is_enabled = head[0] == 6;
    return 0;
}

static int can_send(void *context, const quoring_can_frame_t *frame)
{
    unsigned i;
    (void)context;
    printf("frame %" PRIx32 " x", frame->id);
    for (i = 0; i < frame->size; i++) printf("%02x", frame->data[i]);
    printf("\n");
    return 0;
}

static int can_receive(void *context, quoring_can_frame_t *frame)
{
    (void)context;
    if (taken == arrived) return QUORING_BUSY;
    *frame = inbox[taken++ % WAITING];
    return 0;
}

static void print_state(void)
{
    quoring_status_t status;
    quoring_counter_t counter;
    quoring_event_t event;
    quoring_peer_t peer;
    uint32_t number, refused = 0, in_short = 0;
    if (witness) {
        printf("state drives=0 ready=0 refused=0 differs=0 halt=%d\n", quoring_witness_halt(witness));
        return;
    }
    quoring_status(node, &status);
    for (number = 0; quoring_counter(node, number, &counter) == QUORING_OK; number++) {
        if (!strcmp(counter.name, "damaged") || !strcmp(counter.name, "version")) refused += counter.count;
        if (!strcmp(counter.name, "can_sent_short")) in_short = counter.count;
    }
    while (quoring_event(node, &event) == QUORING_OK) differences += event.EVENT_TYPE == QUORING_EVENT_STATE_DIFFERS;
    printf("state sum=%" PRIu64 " count=%" PRIu64 " time=%" PRIu64, state.sum, state.count, state.time);
    printf(" open_until=%" PRIu64 " closings=%" PRIu64, state.open_until, state.closings);
    printf(" version=%" PRIu64 " timer_index=%" PRIu64 " generations=", state.version, state.timer_index);
    for (number = 0; number < NODES; number++) {
        bool is_peer = quoring_peer(node, (uint8_t)number, &peer) == QUORING_OK;
        printf("%u", is_peer ? peer.generation : status.generation);
    }
    printf(" drives=%d ready=%d refused=%" PRIu32 " short=%" PRIu32 " differs=%u halt=%d\n", quoring_may_drive(node, now),
           status.tolerates_failure, refused, in_short, differences, (int)status.halt);
}

int main(int count, char **words)
{
    quoring_config_t config = {
        .size = sizeof config, .cluster = 0x5041434B, .nodes = NODES, .frame = FRAME, .requests = REQUESTS,
        .election_timeout_us = 400000, .lease_drift_ppm = 200, .snapshot_after = 25, .now_us = now_us,
        .flash = {.page_size = PAGE, .word_size = 8, .log_pages = LOG_PAGES, .snapshot_pages = 1, .writes_in_order = true,
                  .read = flash_read, .write = flash_write, .erase = flash_erase},
        .app = {.apply = apply, .state = &state, .state_size = sizeof state},
#if QUORING_VERSION >= 200
        .without_commissioning = true,
#endif
    };
    quoring_can_t can = {.option.size = sizeof can, .first_id = 0x680, .bit_rate = 500000, .keeps_order = true,
                         .send = can_send, .receive = can_receive};
    const quoring_time_t time = {
        .option.size = sizeof time, .deadline = deadline, .on_deadline = on_deadline,
#if QUORING_VERSION >= 200
        .without_local_deadline = true,
#endif
    };
    quoring_versions_t versions = {.option.size = sizeof versions, .known = 1};
    const quoring_digests_t digests = {
        .option.size = sizeof digests, .interval = 8,
#if QUORING_VERSION >= 200
        .only_reports = true,
#endif
    };
    const quoring_witness_option_t third = {.option.size = sizeof third, .id = 2};
    quoring_fram_t fram = {.size = sizeof cells, .transfer = fram_transfer};
    quoring_linux_file_t log;
    quoring_request_t request = 0;
    const char *failure = NULL;
    char line[256], hex[256];
    unsigned number, byte;
    bool is_pair, has_file, is_fit = true;
    int result;
    FILE *file;
    if ((count != 5 && count != 7) || scanf("random %u", &number) != 1) return 2;
    config.random = number;
    config.id = (uint8_t)atoi(words[1]);
    config.chip_id = words[3];
    config.chip_id_size = strlen(words[3]);
    if (count == 7) versions.known = (uint8_t)atoi(words[5]), versions.hold = (uint8_t)atoi(words[6]);
    is_pair = !strcmp(words[4], "pair");
    has_file = is_pair && config.id != third.id;
    memset(cells, strcmp(words[4], "fram") ? 0xFF : 0, sizeof cells);
    if (!has_file && (file = fopen(words[2], "rb")) && (fread(cells, 1, sizeof cells, file) == 0 || fclose(file))) return 2;
    if (!strcmp(words[4], "fram")) {
        config.key = (const uint8_t *)"known to us only";
        can.first_id = 0x18FF0000;
        can.flags = QUORING_CAN_EXTENDED | QUORING_CAN_FD;
        can.data_bit_rate = 2000000;
        failure = quoring_fram_open(&fram, &config.flash);
    } else if (is_pair) {
        quoring_add_witness(&config, &third);
        if (has_file) failure = quoring_linux_file_open(&log, &config.flash, words[2]);
    } else {
        quoring_add_time(&config, &time);
        quoring_add_versions(&config, &versions);
    }
    if (failure) return printf("refused %s\n", failure) < 0;
    quoring_add_digests(&config, &digests);
    (config.key ? quoring_add_sealed_can : quoring_add_can)(&config, &can);
    if (is_pair && !has_file) result = quoring_witness_start(&witness, memory, sizeof memory, &config);
    else result = quoring_start_without_key(&node, memory, sizeof memory, &config);
    if (result != QUORING_OK) return printf("refused %s\n", result == QUORING_E_OTHER_BOARD ? "other board" : quoring_text(result)) < 0;
    printf("started\n");
    fflush(stdout);
    while (fgets(line, sizeof line, stdin)) {
        if (sscanf(line, "frame %x %255s", &number, hex) == 2 && arrived - taken < WAITING) {
            quoring_can_frame_t *frame = &inbox[arrived++ % WAITING];
            frame->id = number;
            for (frame->size = 0; sscanf(hex + 1 + 2 * frame->size, "%2x", &byte) == 1;) frame->data[frame->size++] = (uint8_t)byte;
        } else if (sscanf(line, "add %u", &number) == 1) {
            uint32_t command[8] = {number};
            size_t size = 4 + number * 7 % 29;
            request = number % 2 ? quoring_submit(node, command, size) : quoring_submit_within(node, command, size, 10000000);
        } else if (sscanf(line, "transfer %u", &number) == 1) {
            quoring_forget(node, quoring_transfer(node, (uint8_t)number));
        } else if (sscanf(line, "fit %u", &number) == 1) {
            is_fit = number;
        } else if (!strcmp(line, "damage\n")) {
            state.closings += 100;
        } else if (!strcmp(line, "state\n")) {
            print_state();
        } else if (sscanf(line, "run %u", &number) == 1) {
            uint64_t next, end = now + number, sum[QUORING_RESPONSE_LIMIT / 8];
            if (node) quoring_fit_until(node, is_fit ? now + 50000 : 0);
            while ((next = node ? quoring_poll(node) : quoring_witness_poll(witness)) < end) now = next > now ? next : now + 1;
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
    /* The power fails. Only the FRAM has an eighth page. */
    return !has_file && (!(file = fopen(words[2], "wb")) || fwrite(cells, PAGE, config.key ? 8 : 7, file) == 0 || fclose(file));
}

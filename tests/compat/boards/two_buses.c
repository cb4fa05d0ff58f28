/* One of three boards on two CAN buses that add numbers. Buses and clock are standard input and
 * output: `scenarios/two_buses.py` describes the lines.
 *
 *     two_buses ID FILE CHIP plain|sealed
 *
 * All require a commission, have the lease, and send health frames. Id 2 has the log file of the
 * port for Linux.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "quoring_links.h"
#include "quoring_linux.h"
#include "quoring_updates.h"

enum { NODES = 3, FRAME = 128, PAGE = 1024, LOG_PAGES = 5, REQUESTS = 4, WAITING = 1024, TIMEOUT_US = 400000, HEALTH_ID = 0x6C0 };

typedef struct {
    quoring_can_frame_t inbox[WAITING];
    unsigned number, taken, arrived;
} bus_t;

static QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, LOG_PAGES, REQUESTS) + 2 * QUORING_CAN_BYTES(NODES, FRAME) + QUORING_LINKS_BYTES + QUORING_KEY_BYTES);
static bus_t buses[2] = {{.number = 0}, {.number = 1}};
static uint8_t cells[(LOG_PAGES + 2) * PAGE];
static uint64_t sum, now;
static quoring_t *node;
static quoring_diagnosis_t diagnosis;
static quoring_links_t both_links;

static size_t apply(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    uint32_t number;
    (void)context, (void)size;
    memcpy(&number, command, sizeof number);
    sum += number;
    memcpy(response, &sum, sizeof sum);
    return sizeof sum;
}

static uint64_t now_us(void *context) { return (void)context, now; }
static int flash_read(void *context, uint32_t offset, void *bytes, size_t size) { return (void)context, memcpy(bytes, cells + offset, size), 0; }
static int flash_write(void *context, uint32_t offset, const void *bytes, size_t size) { return (void)context, memcpy(cells + offset, bytes, size), 0; }
static int flash_erase(void *context, uint32_t offset) { return (void)context, memset(cells + offset, 0xFF, PAGE), 0; }

static int can_send(void *bus, const quoring_can_frame_t *frame)
{
    printf("frame %u %" PRIX32 " #", ((bus_t *)bus)->number, frame->id);
    for (unsigned i = 0; i < frame->size; i++) printf("%02X", frame->data[i]);
    return printf("\n") < 0;
}

static int can_receive(void *context, quoring_can_frame_t *frame)
{
    bus_t *bus = (bus_t *)context;
    if (bus->taken == bus->arrived) return QUORING_BUSY;
    *frame = bus->inbox[bus->taken++ % WAITING];
    return 0;
}

static void send_health(uint8_t id)
{
    quoring_can_frame_t frame = {.id = HEALTH_ID + id, .size = 8};
    quoring_health(node, &diagnosis, frame.data);
    can_send(&buses[0], &frame), can_send(&buses[1], &frame);
}

static void print_state(void)
{
    static unsigned reports;
    quoring_link_status_t links[2];
    quoring_status_t status;
    quoring_counter_t counter;
    uint32_t refused = 0;
    char text[256];
    quoring_status(node, &status);
    quoring_link_status(node, QUORING_FIRST_LINK, &links[0]), quoring_link_status(node, QUORING_SECOND_LINK, &links[1]);
    for (uint32_t number = 0; quoring_counter(node, number, &counter) == QUORING_OK; number++) {
        if (!strcmp(counter.name, "damaged") || !strcmp(counter.name, "version")) refused += counter.count;
    }
    reports += quoring_report_wait(node, text, sizeof text) == QUORING_OK;
    printf("state sum=%" PRIu64 " drives=%d ready=%d refused=%" PRIu32 " halt=%d reports=%u", sum, quoring_may_drive(node, now),
           status.tolerates_failure, refused, (int)status.halt, reports);
    printf(" missing=%" PRIu32 ",%" PRIu32, links[0].missing, links[1].missing);
    printf(" present=%u,%" PRIu32 ",%d\n", diagnosis.present.cause, diagnosis.present.nodes, diagnosis.lasts);
}

int main(int count, char **words)
{
    quoring_config_t config = {
        .size = sizeof config, .cluster = 0x50554D50, .nodes = NODES, .frame = FRAME, .requests = REQUESTS,
        .election_timeout_us = TIMEOUT_US, .lease_drift_ppm = 200, .snapshot_after = 25, .now_us = now_us,
        .flash = {.page_size = PAGE, .word_size = 8, .log_pages = LOG_PAGES, .snapshot_pages = 1, .writes_in_order = true,
                  .read = flash_read, .write = flash_write, .erase = flash_erase},
        .app = {.apply = apply, .state = &sum, .state_size = sizeof sum},
    };
    quoring_can_t first = {.option.size = sizeof first, .first_id = 0x680, .bit_rate = 500000, .keeps_order = true, .context = &buses[0], .send = can_send, .receive = can_receive};
    quoring_can_t second = first;
    const quoring_versions_t versions = {.option.size = sizeof versions, .known = 1};
    quoring_linux_file_t log;
    quoring_request_t request = 0;
    const char *failure;
    char line[256], hex[256];
    unsigned bus, number, byte;
    uint64_t health_at = 0;
    bool is_adding = false;
    int result;
    FILE *file;
    if (count != 5 || scanf("random %u", &number) != 1) return 2;
    config.random = number;
    config.id = (uint8_t)atoi(words[1]);
    config.chip_id = words[3];
    config.chip_id_size = strlen(words[3]);
    config.key = strcmp(words[4], "sealed") ? NULL : (const uint8_t *)"known to us only";
    memset(cells, 0xFF, sizeof cells);
    if (config.id == 2 && (failure = quoring_linux_file_open(&log, &config.flash, words[2]))) return printf("refused %s\n", failure) < 0;
    if (config.id != 2 && (file = fopen(words[2], "rb")) && (fread(cells, 1, sizeof cells, file) == 0 || fclose(file))) return 2;
    second.context = &buses[1];
    quoring_add_versions(&config, &versions);
    quoring_add_can(&config, &first);
    (config.key ? quoring_add_second_sealed_can : quoring_add_second_can)(&config, &both_links, &second);
    result = quoring_start(&node, memory, sizeof memory, &config);
    if (result != QUORING_OK) return printf("refused %s\n", result == QUORING_E_OTHER_BOARD ? "other board" : quoring_text(result)) < 0;
    printf("started\n");
    fflush(stdout);
    while (fgets(line, sizeof line, stdin)) {
        if (sscanf(line, "frame %u %x %255s", &bus, &number, hex) == 3 && buses[bus].arrived - buses[bus].taken < WAITING) {
            quoring_can_frame_t *frame = &buses[bus].inbox[buses[bus].arrived++ % WAITING];
            frame->id = number;
            for (frame->size = 0; sscanf(hex + 1 + 2 * frame->size, "%2x", &byte) == 1;) frame->data[frame->size++] = (uint8_t)byte;
        } else if (sscanf(line, "add %u", &number) == 1) {
            uint32_t command = number;
            request = quoring_submit(node, &command, sizeof command);
            is_adding = true;
        } else if (sscanf(line, "firmware %u", &number) == 1) {
            request = quoring_check_firmware(node, (uint8_t)number, QUORING_FIRMWARE_TIME);
            is_adding = false;
        } else if (!strcmp(line, "commission\n")) {
            printf("result %d\n", quoring_commission(node));
        } else if (sscanf(line, "run %u", &number) == 1) {
            uint64_t next, end = now + number, response[QUORING_RESPONSE_LIMIT / 8] = {0};
            quoring_fit_until(node, now + 50000);
            while ((next = quoring_poll(node)) < end) now = next > now ? next : now + 1;
            now = end;
            if (now >= health_at) send_health(config.id), health_at = now + TIMEOUT_US;
            if (request != 0 && (result = quoring_result(node, request, response, NULL)) != QUORING_BUSY) {
                if (is_adding && result == QUORING_OK) printf("sum %" PRIu64 "\n", response[0]);
                else printf("result %d\n", result);
                request = 0;
            }
            print_state();
            printf("ok\n");
            fflush(stdout);
        }
    }
    /* The power fails. */
    if (config.id == 2) return 0;
    file = fopen(words[2], "wb");
    return !file || fwrite(cells, sizeof cells, 1, file) == 0 || fclose(file);
}

/* One board with the controller, whose `on_deadline` notes the index and version that it sees.
 *
 *     timer FILE KNOWN SNAPSHOT_AFTER TIMERS
 *
 * It starts from the flash in FILE, or blank, with firmware for the command version KNOWN. It runs
 * this many timers, writes its flash to FILE, and prints its state.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "quoring_controller.h"
#include "quoring_time.h"
#include "quoring_updates.h"

enum { MS = 1000, PAGE = 1024, LOG_PAGES = 5, FRAME = 128 };

static QUORING_MEMORY(memory, 1, FRAME, LOG_PAGES, 4);
static uint8_t cells[(LOG_PAGES + 2) * PAGE];
static uint64_t now;
static struct { uint64_t until_us, last_index; uint32_t timers, seen; uint64_t index_sum; } state;
static quoring_input_t sensor = {.id = 0x181, .size = 1, .timeout_us = 300 * MS};
static quoring_command_input_t tool = {.id = 0x210, .size = 1};

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)size, (void)response;
    state.until_us = quoring_entry(quoring_controller_node())->time_us + *(const uint8_t *)command * MS;
    return 0;
}

static void on_deadline(void *context, uint64_t time_us)
{
    const quoring_entry_t *entry = quoring_entry(quoring_controller_node());
    (void)context, (void)time_us;
    state.seen += entry->version == 1 && entry->index > state.last_index;
    state.until_us = 0, state.last_index = entry->index, state.index_sum += entry->index, state.timers++;
}

static uint64_t deadline(void *context) { return (void)context, state.until_us; }
static void control(uint64_t now_us) { (void)now_us; }
static uint64_t now_us(void *context) { return (void)context, now; }
static int flash_read(void *context, uint32_t at, void *bytes, size_t size) { return (void)context, memcpy(bytes, cells + at, size), 0; }
static int flash_write(void *context, uint32_t at, const void *bytes, size_t size) { return (void)context, memcpy(cells + at, bytes, size), 0; }
static int flash_erase(void *context, uint32_t at) { return (void)context, memset(cells + at, 0xFF, PAGE), 0; }
static int link_send(void *context, uint8_t to, const void *message, size_t size) { return (void)context, (void)to, (void)message, (void)size, 0; }
static size_t link_receive(void *context, void *message, size_t size) { return (void)context, (void)message, (void)size, 0; }

static void run(unsigned ms)
{
    for (uint64_t end = now + ms * MS; now < end; now += 5 * MS) {
        quoring_controller_hear(&(quoring_can_frame_t){.id = 0x181, .size = 1}, 0);
        quoring_controller_step();
    }
}

static void run_timer(void)
{
    quoring_controller_hear(&(quoring_can_frame_t){.id = 0x210, .size = 1, .data = {100}}, 0);
    run(500);
}

int main(int count, char **words)
{
    static const quoring_board_t board = {.memory = memory, .memory_size = sizeof memory};
    static quoring_config_t config = {
        .size = sizeof config, .cluster = 7, .nodes = 1, .frame = FRAME, .election_timeout_us = 400 * MS, .lease_drift_ppm = 200,
        .now_us = now_us, .app = {.apply = apply, .state = &state, .state_size = sizeof state}, .link = {.send = link_send, .receive = link_receive},
        .flash = {.page_size = PAGE, .word_size = 8, .log_pages = LOG_PAGES, .snapshot_pages = 1, .read = flash_read, .write = flash_write, .erase = flash_erase},
    };
    const quoring_time_t time = {.option.size = sizeof time, .deadline = deadline, .on_deadline = on_deadline, .without_local_deadline = true};
    quoring_versions_t versions = {.option.size = sizeof versions};
    FILE *file;
    if (count != 5) return 2;
    memset(cells, 0xFF, sizeof cells);
    if ((file = fopen(words[1], "rb")) && (fread(cells, sizeof cells, 1, file) != 1 || fclose(file))) return 2;
    config.random = quoring_crc32c(1, cells, sizeof cells); /* another one at each start */
    versions.known = (uint8_t)atoi(words[2]);
    config.snapshot_after = (uint32_t)atoi(words[3]);
    quoring_add_time(&config, &time);
    quoring_add_versions(&config, &versions);
    quoring_add_input(&sensor);
    quoring_add_command_input(&tool);
#if QUORING_VERSION >= 200
    quoring_omit_commissioning_and_repair();
    quoring_omit_stop_command();
#endif
    if (quoring_controller_open(&board, &config, control) != QUORING_OK) return 2;
    run(4000);
    for (int timer = 0; timer < atoi(words[4]); timer++) run_timer();
    printf("drives=%d timers=%" PRIu32 " seen=%" PRIu32 " index_sum=%" PRIu64 "\n", quoring_controller_drives(), state.timers,
           state.seen, state.index_sum);
    return !(file = fopen(words[1], "wb")) || fwrite(cells, sizeof cells, 1, file) != 1 || fclose(file);
}

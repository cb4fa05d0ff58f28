/* One board with the controller, whose `on_deadline` sees its index and version. The log and the
 * snapshot store that.
 *
 *     timer check FILE    starts from this flash
 *     timer make FILE     makes it; only for new cases
 */
#include <stdio.h>
#include <string.h>
#include "quoring_controller.h"
#include "quoring_time.h"
#include "quoring_updates.h"

enum { MS = 1000, PAGE = 1024, LOG_PAGES = 5, FRAME = 128, STORED_TIMERS = 20, GUARD = 0x5A };

static QUORING_MEMORY(memory, 1, FRAME, LOG_PAGES, 4);
static uint8_t cells[(LOG_PAGES + 2) * PAGE];
static uint64_t now;
static struct { uint64_t until_us, last_index; uint32_t timers, seen; } state;
/* The bytes behind each structure show whether the controller takes it to be larger. */
static struct { quoring_input_t input; uint8_t guard[64]; } sensor = {{.id = 0x181, .size = 1, .timeout_us = 300 * MS}, {0}};
static struct { quoring_command_input_t input; uint8_t guard[64]; } tool = {{.id = 0x210, .size = 1}, {0}};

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
    state.until_us = 0, state.last_index = entry->index, state.timers++;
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
        .size = sizeof config, .cluster = 7, .nodes = 1, .frame = FRAME, .election_timeout_us = 400 * MS, .lease_drift_ppm = 200, .snapshot_after = 25,
        .now_us = now_us, .app = {.apply = apply, .state = &state, .state_size = sizeof state}, .link = {.send = link_send, .receive = link_receive},
        .flash = {.page_size = PAGE, .word_size = 8, .log_pages = LOG_PAGES, .snapshot_pages = 1, .read = flash_read, .write = flash_write, .erase = flash_erase},
    };
    const quoring_time_t time = {.option.size = sizeof time, .deadline = deadline, .on_deadline = on_deadline, .without_local_deadline = true};
    const quoring_versions_t versions = {.option.size = sizeof versions, .known = 1};
    const bool makes = count == 3 && !strcmp(words[1], "make");
    FILE *file = count == 3 ? fopen(words[2], makes ? "wbx" : "rb") : NULL;
    memset(cells, 0xFF, sizeof cells), memset(sensor.guard, GUARD, 64), memset(tool.guard, GUARD, 64);
    if (!file || (!makes && fread(cells, sizeof cells, 1, file) != 1)) return 2;
    config.random = 1u + makes;
    quoring_add_time(&config, &time);
    quoring_add_versions(&config, &versions);
    quoring_add_input(&sensor.input);
    quoring_add_command_input(&tool.input);
    if (quoring_controller_open(&board, &config, control) != QUORING_OK) return 2;
    run(4000);
    for (int timer = 0; makes && timer < STORED_TIMERS; timer++) run_timer();
    if (makes && fwrite(cells, sizeof cells, 1, file) != 1) return 2;
    run_timer();
    bool is_intact = true;
    for (int at = 0; at < 64; at++) is_intact &= sensor.guard[at] == GUARD && tool.guard[at] == GUARD;
    if (is_intact && quoring_controller_drives() && state.timers == STORED_TIMERS + 1 && state.seen == state.timers) return 0;
    printf("%u of %u timers saw their entry, error %d%s\n", (unsigned)state.seen, (unsigned)state.timers, quoring_controller_reason().error,
           is_intact ? "" : ", and the controller writes behind a structure");
    return 1;
}

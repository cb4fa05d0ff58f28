/* The longest stretch of work in each call after which a program cannot feed its watchdog: from
 * its beginning or a call of the hook `idle` to the next one or its end. */
#include <string.h>

#include "quoring_witness.h"
#include "world.h"

enum { PAGE = 2048, LOG_PAGES = 16, SNAPSHOT_PAGES = 8, STATE_BYTES = 14000, LARGEST_MESSAGE = 256 };

/* The medium is on a bus with 1 MHz. The time of an erase is that of world.c. */
enum { US_PER_BYTE = 8, ACCESS_US = LARGEST_MESSAGE * US_PER_BYTE, ERASE_US = 20 * MS };

/* As quoring.h promises. */
enum { IDLE_US = 20 * MS, POLL_US = 10 * MS, MOST_ACCESSES = 256 };

typedef enum { BLOCKING_FLASH, BUSY_FLASH, FRAM, FILE_ON_DISK, MEDIA } medium_t;
static const char *const MEDIUM_NAMES[] = {"flash that blocks", "flash that is busy", "FRAM", "a file"};

static board_t *const board = &world.boards[0];
static QUORING_MEMORY(memory, 3, LARGEST_MESSAGE, LOG_PAGES, 4);
static uint8_t states[3][STATE_BYTES];
static quoring_flash_t fast_flash;

static struct {
    bool has_clock_stopped;
    uint64_t sleep_us; /* in the hook */
} firmware;

static struct {
    uint64_t work_us, stretch_us, longest_us;
    unsigned idles;
} meter;

static void begin_measuring(void) { memset(&meter, 0, sizeof meter); }

static void count_work(uint64_t us)
{
    meter.work_us += us;
    meter.stretch_us += us;
    if (meter.stretch_us > meter.longest_us) meter.longest_us = meter.stretch_us;
}

static void transfer(size_t size)
{
    count_work(size * US_PER_BYTE);
    world.now += size * US_PER_BYTE;
}

static int read_slowly(void *context, uint32_t offset, void *bytes, size_t size)
{
    transfer(size);
    return fast_flash.read(context, offset, bytes, size);
}

static int write_slowly(void *context, uint32_t offset, const void *bytes, size_t size)
{
    transfer(size);
    return fast_flash.write(context, offset, bytes, size);
}

static int erase_slowly(void *context, uint32_t offset)
{
    uint64_t before = world.now;
    int result = fast_flash.erase(context, offset);
    count_work(world.now - before);
    return result;
}

static uint64_t now_us(void *context) { return firmware.has_clock_stopped ? 4711 : clock_of(context); }

static void idle(void *context)
{
    CHECK(context == board && board->node == NULL);
    meter.stretch_us = 0;
    meter.idles++;
    world.now += firmware.sleep_us;
}

/* Runs a cluster until its logs are nearly full and have two snapshots. Then it switches the first
 * board off, and makes its medium slow. Returns the tag of the log. */
static uint32_t fill_logs(medium_t medium)
{
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = idle, .context = board};
    memset(&firmware, 0, sizeof firmware);
    new_world(1, 3);
    CONFIGURE(flash.log_pages, LOG_PAGES);
    CONFIGURE(flash.snapshot_pages, SNAPSHOT_PAGES);
    CONFIGURE(flash.overwrites, medium >= FRAM);
    CONFIGURE(flash.writes_in_order, medium != FILE_ON_DISK);
    CONFIGURE(random, 4711);
    CONFIGURE(app.state_size, STATE_BYTES);
    for (int id = 0; id < 3; id++) {
        world.boards[id].config.app.state = memset(states[id], 0x5A, STATE_BYTES);
        blank(&world.boards[id]);
    }
    board->erase_blocks = medium == BLOCKING_FLASH;
    power_on_all();
    run_commands(await_leader(), 1500);
    run(SECOND);
    CHECK(status_of(board).snapshot > 0);
    uint32_t tag = quoring_log_tag(board->node);
    power_off(board);

    fast_flash = board->config.flash;
    board->config.flash.read = read_slowly;
    board->config.flash.write = write_slowly;
    board->config.flash.erase = erase_slowly;
    board->config.now_us = now_us;
    EXPECT(quoring_add_hooks(&board->config, &hooks), QUORING_OK);
    return tag;
}

/* ---- The calls that take `memory` ------------------------------------------------------------ */

static int start(uint32_t tag)
{
    (void)tag;
    return power_on(board);
}

static int format(uint32_t tag)
{
    (void)tag;
    return quoring_format(memory, sizeof memory, &board->config);
}

static int format_log(uint32_t tag) { return quoring_format_log(memory, sizeof memory, &board->config, tag); }

static int rescue(uint32_t tag) { return quoring_continue_log(memory, sizeof memory, &board->config, 1, tag); }

static int start_blank(uint32_t tag)
{
    blank(board);
    return start(tag);
}

static const struct {
    const char *name;
    int (*run)(uint32_t tag);
} CALLS[] = {
    {"start", start}, {"first start", start_blank}, {"format", format}, {"format_log", format_log}, {"rescue", rescue},
};

static void each_long_call_is_idle_in_time(medium_t medium)
{
    uint64_t limit_us = IDLE_US + ACCESS_US + (medium == BLOCKING_FLASH ? ERASE_US : 0);
    for (size_t at = 0; at < sizeof CALLS / sizeof *CALLS; at++) {
        uint32_t tag = fill_logs(medium);
        begin_measuring();
        EXPECT(CALLS[at].run(tag), QUORING_OK);
        printf("%s, %s: %u ms, at most %u ms without idle\n", MEDIUM_NAMES[medium], CALLS[at].name,
               (unsigned)(meter.work_us / MS), (unsigned)(meter.longest_us / MS));
        CHECK(meter.work_us > 2 * limit_us);
        CHECK(meter.longest_us <= limit_us);
    }
}

static void a_clock_that_stands_still_does_not_starve_the_watchdog(void)
{
    for (size_t at = 0; at < sizeof CALLS / sizeof *CALLS; at++) {
        uint32_t tag = fill_logs(BLOCKING_FLASH);
        firmware.has_clock_stopped = true;
        board->config.frame = LARGEST_MESSAGE / 2; /* for more accesses */
        begin_measuring();
        EXPECT(CALLS[at].run(tag), QUORING_OK);
        CHECK(meter.longest_us <= MOST_ACCESSES * ACCESS_US / 2 + ERASE_US);
    }
}

/* The startup times in c-on-stm32.md depend on this. */
static void a_start_reads_the_medium_about_once(void)
{
    fill_logs(FRAM);
    begin_measuring();
    EXPECT(power_on(board), QUORING_OK);
    CHECK(meter.work_us <= qrig_chip_size(&board->config.flash) * US_PER_BYTE * 5 / 4);
}

static void a_hook_that_sleeps_for_a_long_tick_adds_half_of_the_time_at_most(void)
{
    fill_logs(BLOCKING_FLASH);
    firmware.sleep_us = 10 * MS;
    begin_measuring();
    EXPECT(power_on(board), QUORING_OK);
    CHECK(meter.idles > 0 && meter.idles * firmware.sleep_us <= meter.work_us / 2);
}

static int stay_busy(void *context, uint32_t offset)
{
    (void)context, (void)offset;
    return QUORING_BUSY;
}

static void a_flash_that_hangs_does_not_feed_the_watchdog_forever(void)
{
    fill_logs(BUSY_FLASH);
    firmware.sleep_us = 10 * MS;
    board->config.flash.erase = stay_busy;
    uint64_t begin = world.now;
    EXPECT(format(0), QUORING_E_FLASH);
    CHECK(world.now - begin < 32 * SECOND);
}

/* ---- Polls ----------------------------------------------------------------------------------- */

/* Polls the board until it has applied what the others have. Each poll ends a stretch. */
static void catch_up(const char *name, medium_t medium)
{
    uint64_t limit_us = POLL_US + ERASE_US + (PAGE + SNAPSHOT_PAGES * PAGE) * US_PER_BYTE;
    uint64_t end = world.now + 60 * SECOND;
    memset(states[0], 0, STATE_BYTES);
    EXPECT(power_on(board), QUORING_OK);
    begin_measuring();
    while (status_of(board).applied < status_of(other_than(board)).applied || status_of(board).is_recovering) {
        meter.stretch_us = 0;
        CHECK(quoring_poll(board->node) != UINT64_MAX && world.now < end);
        run_except(MS, board);
    }
    printf("%s, %s: %u ms, at most %u ms in a poll\n", MEDIUM_NAMES[medium], name, (unsigned)(meter.work_us / MS),
           (unsigned)(meter.longest_us / MS));
    CHECK(memcmp(states[0], states[1], STATE_BYTES) == 0);
    CHECK(meter.longest_us <= limit_us && meter.idles == 0);
}

static void a_restore_and_a_replay_take_many_short_polls(medium_t medium)
{
    fill_logs(medium);
    catch_up("restore and replay", medium);
    CHECK(meter.longest_us <= POLL_US + ERASE_US + PAGE * US_PER_BYTE);
    power_off(board);
    blank(board);
    catch_up("snapshot from the leader", medium);
}

/* ---- The witness ----------------------------------------------------------------------------- */

/* The world polls only nodes, so the witness gets the inbox of a board that seems to have one. */
static void a_witness_is_idle_between_its_two_erases(void)
{
    const quoring_witness_option_t option = {.option.size = sizeof option, .id = 0};
    quoring_witness_t *witness;
    fill_logs(BLOCKING_FLASH);
    for (int id = 0; id < 3; id++) {
        power_off(&world.boards[id]);
        blank(&world.boards[id]);
        EXPECT(quoring_add_witness(&world.boards[id].config, &option), QUORING_OK);
    }
    begin_measuring();
    EXPECT(quoring_witness_start(&witness, memory, sizeof memory, &board->config), QUORING_OK);
    for (int id = 1; id < 3; id++) EXPECT(power_on(&world.boards[id]), QUORING_OK);
    for (uint64_t end = world.now + 10 * SECOND; world.now < end;) {
        meter.stretch_us = 0;
        CHECK(quoring_witness_poll(witness) != UINT64_MAX);
        board->node = world.boards[1].node;
        run_except(MS, board);
        board->node = NULL;
    }
    CHECK(board->erases >= 2 && meter.longest_us <= ERASE_US + ACCESS_US);
}

int main(void)
{
    for (medium_t medium = 0; medium < MEDIA; medium++) {
        each_long_call_is_idle_in_time(medium);
        a_restore_and_a_replay_take_many_short_polls(medium);
    }
    a_clock_that_stands_still_does_not_starve_the_watchdog();
    a_start_reads_the_medium_about_once();
    a_hook_that_sleeps_for_a_long_tick_adds_half_of_the_time_at_most();
    a_flash_that_hangs_does_not_feed_the_watchdog_forever();
    a_witness_is_idle_between_its_two_erases();
    return 0;
}

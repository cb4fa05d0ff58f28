/* The life of a machine with C and Rust boards. All checks of the search apply here, too. */
#include "repairs.h"

typedef enum { IN_C, IN_RUST } language_t;

enum { BOARDS = 3, LONGEST_FAILOVER_US = 4 * SECOND, PENALTY_US = 60 * SECOND, MOST_FAILOVERS = 30 };

/* The log has been purged after this many commands, so a spare needs a snapshot. C boards have also
 * compared their states by then. */
enum { PURGED_COMMANDS = 270 };

static language_t languages[BOARDS];

/* When the actuator last heard each board. */
static uint64_t output_at[BOARDS], health_at[BOARDS];

static language_t other_than(language_t language) { return language == IN_C ? IN_RUST : IN_C; }
static bool is_chosen(uint8_t id) { return languages[id] == IN_RUST; }
static bool has_failed(void) { return rig->failure[0]; }

static void require(bool holds, const char *failure)
{
    if (!holds) qrig_fail(rig, "%s", failure);
}

static void hear(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    quoring_rig_origin_t origin = quoring_rig_origin();
    if (frame->id == (uint32_t)HEALTH_ID + origin.sender && frame->size == 8) health_at[origin.sender] = rig->now;
    if (frame->id != OUTPUT_ID) return;
    require(frame->size == 1 && frame->data[0] == 1, "the output has other data than the product has set.");
    require(!origin.late_us, "an output frame arrives after its lease.");
    output_at[origin.sender] = rig->now;
}

/* Returns the active board of a machine that works, or 0 after a failure. */
static uint8_t require_service(const char *failure)
{
    require(await_whole(), failure);
    unsigned long commands = counts.commands;
    uint64_t begin = rig->now;
    pass_time(4 * SECOND, 0);
    uint8_t active = quoring_rig_driver(rig);
    require(active != QUORING_NO_NODE, failure);
    require(counts.commands >= commands + BOARDS, "a board gets no command acknowledged.");
    EACH_PLACE(id) {
        require((output_at[id] > begin) == (id == active), "the active board must send the output, and no other.");
        require(health_at[id] > begin, "a board sends no health frame.");
    }
    return has_failed() ? 0 : active;
}

static uint8_t fail_over(uint8_t active)
{
    uint64_t begin = rig->now;
    quoring_rig_power(rig, active, false, QUORING_OLD_FIRMWARE);
    pass_time(LONGEST_FAILOVER_US, 0);
    uint8_t next = quoring_rig_driver(rig);
    require(next != QUORING_NO_NODE && output_at[next] > begin, "no board takes over in time.");
    quoring_rig_power(rig, active, true, QUORING_OLD_FIRMWARE);
    return require_service("the machine does not recover from a failover.");
}

/* Of two standbys with a penalty, the lower id wins each election. */
static void outlast_penalties(void)
{
    pauses_commands = true;
    pass_time(PENALTY_US, 0);
    pauses_commands = false;
}

/* Cuts the power of active boards until one in the other language has taken over. */
static uint8_t fail_over_to_other_language(uint8_t active)
{
    language_t first = languages[active];
    for (int count = 0; count < MOST_FAILOVERS && languages[active] == first && !has_failed(); count++) {
        if (count == 2) outlast_penalties();
        active = fail_over(active);
    }
    require(languages[active] != first, "no board in the other language ever takes over.");
    return active;
}

static void put_in_spare(uint8_t id, language_t language)
{
    languages[id] = language;
    put_in_blank(id);
}

static void require_snapshot(uint8_t id)
{
    unsigned commands = 0;
    for (unsigned number = 0; number < MOST_COMMANDS; number++) commands += truth.places[id].flash.applied.bits[number / 8] >> number % 8 & 1;
    require(commands > truth.places[id].applies, "a spare has got all commands from the log, so no snapshot was tested.");
}

/* The restart shows that the spare also reads its stored copy of the snapshot. */
static void replace_follower(uint8_t active)
{
    uint8_t id = (active + 1) % BOARDS;
    put_in_spare(id, other_than(languages[active]));
    for (int looks = 0; looks < 1000 && !rig->boards[id].status.snapshot; looks++) pass_time(10 * MS, 0);
    pass_time(100 * MS, 0);
    require_snapshot(id);
    quoring_rig_power(rig, id, true, QUORING_OLD_FIRMWARE);
    require(require_service("a spare does not join.") == active, "the replacement of a follower causes a failover.");
    require_snapshot(id);
}

/* The watchdog is fed while a board waits for its flash, so only a time limit ends that wait. */
static void try_spare_with_stuck_flash(uint8_t active)
{
    uint8_t id = (active + 1) % BOARDS;
    put_in_blank(id);
    jam_flash(id);
    pass_time(40 * SECOND, 0);
    char text[256];
    quoring_rig_node(rig, id);
    rig->controller->waits_for(text, sizeof text);
    require(strstr(text, "the flash") == text, "a spare does not report that its flash stays busy.");
    put_in_blank(id);
}

static uint8_t rescue_from(language_t language)
{
    uint8_t survivor = 0;
    while (survivor < BOARDS - 1 && languages[survivor] != language) survivor++;
    require(languages[survivor] == language, "the machine is no longer mixed.");
    counts_t before = counts;
    /* The survivor has all acknowledged commands, so the rescue must lose none. */
    while (!has_failed() && !has_all(&truth.places[survivor].flash.applied, &truth.acknowledged)) pass_time(10 * MS, 0);
    EACH_PLACE(id) {
        if (id != survivor) put_in_spare(id, other_than(language));
    }
    pass_time(12 * SECOND, 0);
    require(quoring_rig_driver(rig) == QUORING_NO_NODE, "a board drives without a majority.");
    hold(survivor, QUORING_BEGIN);
    uint8_t active = require_service("the rescue does not get the machine to work.");
    require(counts.rescues == before.rescues + 1 && counts.lossy_rescues == before.lossy_rescues, "the rescue was not clean.");
    EACH_PLACE(id) {
        if (id != survivor) require_snapshot(id);
    }
    return active;
}

/* Board 0 and the survivor of the rescue have the first language. If the `others` have it, too, the
 * machine has agreed on its capabilities before the first spare makes it mixed. */
static void live(uint64_t seed, language_t language, language_t others, FILE *trace)
{
    new_machine(seed, BOARDS);
    rig->trace = trace;
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = SECOND, .hear = hear});
    EACH_PLACE(id) {
        languages[id] = id == 0 ? language : others;
        output_at[id] = health_at[id] = 0;
    }
    commission();
    try_spare_with_stuck_flash(require_service("the machine is not commissioned."));
    uint8_t active = require_service("a sound spare does not join after one with a stuck flash.");
    while (!has_failed() && truth.commands < PURGED_COMMANDS) pass_time(SECOND, 0);
    for (int direction = 0; direction < 2; direction++) {
        replace_follower(active);
        active = fail_over_to_other_language(active);
    }
    fail_over_to_other_language(rescue_from(language));
}

bool test_mixed_machines(FILE *trace)
{
    static const uint64_t SEEDS[] = {1, 10}; /* CAN FD, and classic CAN */
    static const char *const NAMES[] = {"C", "Rust"};
    is_rust = is_chosen;
    for (int run = 0; run < 16; run++) {
        language_t first = run & 1 ? IN_RUST : IN_C, others = run & 2 ? IN_RUST : IN_C;
        has_time = run & 8;
        live(SEEDS[run / 4 % 2], first, others, trace);
        if (!has_failed()) continue;
        printf("With board 0 in %s and the others in %s, %s time stamps: %s\n", NAMES[first], NAMES[others],
               has_time ? "with" : "without", rig->failure);
        return false;
    }
    printf("16 mixed machines, %lu commands, %lu commissions, %lu rescues\n", counts.commands, counts.commissions, counts.rescues);
    return true;
}

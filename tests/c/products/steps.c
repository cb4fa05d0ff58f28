/* What happens to a machine, and the rules that need a step of their own. */
#include "products.h"

enum { STEPS = 12, PATIENCE_US = 90 * SECOND };
/* The snapshot page holds the first, but not the second. */
enum { LARGE_HISTORY = 1000, OVERSIZE_HISTORY = 3000 };

static struct {
    unsigned faults;
    bool has_lost_command_bus, is_oversize;
    uint8_t firmware[BOARDS];
    uint16_t note;
} run;

#define RUN_UNTIL(condition, sentence)                                                        \
    for (uint64_t limit_us = rig->now + PATIENCE_US; !(condition) && !rig->failure[0];) {     \
        expect(rig->now < limit_us, "dead end: " sentence);                                   \
        run_for(10 * MS);                                                                     \
    }

static void operate(bool wish)
{
    plant.wish = wish;
    rules.wished_us = rig->now;
    rules.has_settled = false;
}

static void restart(uint8_t id)
{
    quoring_rig_power(rig, id, true, run.firmware[id]);
    rules.disturbed_us = rig->now;
}

/* Faults of the active board matter most. */
static uint8_t any_board(void)
{
    uint8_t active = quoring_rig_holder(rig);
    return active != QUORING_NO_NODE && below(2) ? active : (uint8_t)below(BOARDS);
}

static bool is_firmware_sound(void)
{
    EACH_ID(id) if (run.is_oversize && run.firmware[id] == QUORING_OLD_FIRMWARE) return false;
    return true;
}

static void note_firmware(void) { rules.has_mixed_firmware = !is_firmware_sound() && memchr(run.firmware, QUORING_NEW_FIRMWARE, BOARDS); }

/* ---- Faults and mistakes --------------------------------------------------------------------- */

static void add_fault(void)
{
    uint8_t id = any_board(), bus = (uint8_t)below(product.buses), kind = (uint8_t)below(8);
    if (kind == 0) quoring_rig_power(rig, id, false, run.firmware[id]);
    else if (kind == 1) quoring_rig_plug(rig, id, false);
    else if (kind <= 3) quoring_rig_link(rig, bus, kind == 2 ? id : QUORING_NO_NODE, QUORING_LINK_CUT);
    else if (kind == 4) plant.has_broken_flash[id] = true;
    else if (kind == 5) plant.is_silent = true;
    else plant.is_deaf[id] = true;
    run.faults++;
    bool cuts_commands = (kind == 2 || kind == 3) && product.buses == 2 && bus == product.command_bus && !product.has_sensor;
    run.has_lost_command_bus |= cuts_commands;
    rules.may_miss_stop |= run.has_lost_command_bus && (kind == 3 || run.faults > 1 || !is_firmware_sound());
    rules.disturbed_us = rig->now;
}

static void heal(void)
{
    if (!run.faults) return;
    for (uint8_t bus = 0; bus < product.buses; bus++) quoring_rig_link(rig, bus, QUORING_NO_NODE, QUORING_LINK_WORKS);
    EACH_ID(id) {
        bool needs_start = plant.has_broken_flash[id] || !rig->boards[id].is_on;
        plant.has_broken_flash[id] = plant.is_deaf[id] = false;
        for (uint8_t bus = 0; bus < product.buses; bus++) quoring_rig_link(rig, bus, id, QUORING_LINK_WORKS);
        quoring_rig_plug(rig, id, true);
        if (needs_start) restart(id);
    }
    plant.is_silent = run.has_lost_command_bus = rules.may_miss_stop = false;
    run.faults = 0;
    rules.disturbed_us = rig->now;
}

static void switch_over(void)
{
    operate(!plant.wish);
    if (!plant.wish && below(2)) run_for(5 * product.longest_gap_us);
}

static void restart_any(void) { restart(any_board()); }

static void black_out(void) { EACH_ID(id) restart(id); }

static void fill_log(void)
{
    for (unsigned count = below(2) ? 400 : 50; count > 0; count--) {
        send_command(NOTE, ++run.note);
        run_for(25 * MS);
    }
}

static void set_interval(void)
{
    static const uint16_t SECONDS[] = {NO_INTERVAL, 0, 0, 2, 30, 6 * 3600};
    if (!product.is_mixed) send_command(INTERVAL, SECONDS[below(6)]);
}

static void resize_history(void)
{
    uint16_t size = below(2) ? LARGE_HISTORY : OVERSIZE_HISTORY;
    if (product.is_mixed) return;
    run.is_oversize |= size == OVERSIZE_HISTORY;
    note_firmware();
    send_command(HISTORY, size);
    if (below(2)) fill_log();
}

/* The new firmware saves no history. */
static void update(uint8_t id)
{
    run.firmware[id] = QUORING_NEW_FIRMWARE;
    note_firmware();
    restart(id);
}

static void update_any(void) { update(any_board()); }

/* ---- Rules for a machine without faults ------------------------------------------------------ */

static bool is_whole(void)
{
    uint8_t active = quoring_rig_holder(rig);
    EACH_ID(id) if (!runs_node(&rig->boards[id]) || rig->boards[id].status.is_recovering) return false;
    return active != QUORING_NO_NODE && rig->boards[active].status.tolerates_failure;
}

/* Heals all faults, and waits until the machine runs with all boards. Returns false if its firmware
 * may not allow that. */
static bool settle(void)
{
    if (!is_firmware_sound()) return false;
    heal();
    RUN_UNTIL(is_whole(), "no recovery from all faults.")
    run_for(3 * product.timeout_us);
    RUN_UNTIL(is_whole(), "no recovery from all faults.")
    return true;
}

static bool is_noted(uint16_t first)
{
    if (rig->now % (500 * MS) < 10 * MS) send_command(NOTE, ++run.note);
    return plant.newest.pump.note >= first;
}

static void confirm_note(void)
{
    uint16_t first = (uint16_t)(run.note + 1);
    RUN_UNTIL(is_noted(first), "no command is applied.")
}

/* Without a fault, no command frame is lost. */
static void check_taps(void)
{
    if (!settle()) return;
    confirm_note();
    run_for(600 * MS);
    for (int tap = 0; tap < 25; tap++) {
        uint16_t notes = (uint16_t)(plant.newest.pump.notes + 2);
        send_command(NOTE, ++run.note);
        run_for(below(45 * MS));
        send_command(NOTE, ++run.note);
        uint64_t end_us = rig->now + product.longest_gap_us;
        RUN_UNTIL(plant.newest.pump.notes == notes || rig->now > end_us, "")
        expect(plant.newest.pump.notes == notes, "a command frame was lost without a fault.");
        run_for(150 * MS);
    }
}

/* A single disturbance of the active board costs no more than the documented gap. */
static void check_gaps(void)
{
    for (int round = 0; round < 3 && settle(); round++) {
        operate(true);
        RUN_UNTIL(quoring_rig_driver(rig) != QUORING_NO_NODE, "no start.")
        run_for(100 * MS + below(product.period_us + 1));
        uint8_t active = quoring_rig_driver(rig);
        expect(active != QUORING_NO_NODE, "the lease has ended without a fault.");
        if (rig->failure[0]) return;
        rules.longest_gap_us = plant.longest_frame_gap_us = 0;
        run.faults++;
        if (below(3)) quoring_rig_plug(rig, active, false);
        else quoring_rig_power(rig, active, false, run.firmware[active]);
        run_for(product.timeout_us / 2 + below(product.timeout_us / 2));
        heal();
        run_for(product.longest_gap_us + product.period_us);
        expect(rules.longest_gap_us <= product.longest_gap_us + product.rest_us, "a disturbance has cost more than the longest gap.");
        uint64_t frame_gap_us = later(plant.longest_frame_gap_us, rig->now - plant.frame_us);
        expect(!product.period_us || frame_gap_us <= product.longest_gap_us + product.period_us, "a disturbance has cost a period.");
    }
}

/* Cluster time loses nothing while a quorum runs, even if no command records it. */
static void check_time(void)
{
    if (product.is_mixed || !settle()) return;
    confirm_note();
    uint64_t first_us = plant.newest.pump.noted_us, start_us = rig->now;
    run_for(10 * SECOND);
    for (uint32_t turn = below(BOARDS), end = turn + BOARDS; turn < end; turn++) {
        restart(turn % BOARDS);
        run_for(product.timeout_us);
        settle();
    }
    confirm_note();
    uint64_t counted_us = plant.newest.pump.noted_us - first_us, passed_us = rig->now - start_us;
    uint64_t error_us = later(counted_us, passed_us) - earlier(counted_us, passed_us);
    expect(error_us <= product.longest_gap_us + 500 * MS, "the cluster time is wrong.");
}

/* Does what the guide says after any mistake: correct the firmware, and then the commands. */
static void restore_service(void)
{
    heal();
    EACH_ID(id) {
        if (!run.is_oversize || run.firmware[id] == QUORING_NEW_FIRMWARE) continue;
        update(id);
        run_for(3 * SECOND);
    }
    settle();
    confirm_note();
    if (!product.is_mixed) {
        send_command(INTERVAL, 2);
        RUN_UNTIL(plant.newest.pump.interval == 2, "the interval is not corrected.")
        uint8_t flushes = plant.newest.pump.flushes;
        RUN_UNTIL(plant.newest.pump.flushes != flushes, "no timer fires.")
    }
    operate(true);
    RUN_UNTIL(quoring_rig_driver(rig) != QUORING_NO_NODE, "no start.")
    operate(false);
    RUN_UNTIL(quoring_rig_driver(rig) == QUORING_NO_NODE, "no stop.")
}

/* ---- The search ------------------------------------------------------------------------------ */

#define STEP(function) {#function, function}

static void run_product(uint64_t seed, bool is_mixed, FILE *trace)
{
    static const struct {
        const char *name;
        void (*take)(void);
    } KINDS[] = {STEP(switch_over), STEP(switch_over), STEP(switch_over),  STEP(add_fault),      STEP(add_fault),
                 STEP(add_fault),   STEP(heal),        STEP(restart_any),  STEP(black_out),      STEP(fill_log),
                 STEP(update_any),  STEP(check_taps),  STEP(set_interval), STEP(resize_history), STEP(check_gaps),
                 STEP(check_time)};
    static const uint32_t PAUSES_US[] = {20 * MS, 300 * MS, 1500 * MS, 4 * SECOND};
    new_machine(seed, is_mixed);
    memset(&run, 0, sizeof run);
    rules = (struct rules){.active = QUORING_NO_NODE};
    rig->trace = trace;
    quoring_rig_run(rig, SECOND, 0);
    quoring_rig_hold(rig, 0, QUORING_BEGIN);
    settle();
    operate(true);
    for (int step = 0; step < STEPS && !rig->failure[0]; step++) {
        uint32_t kind = below(sizeof KINDS / sizeof *KINDS);
        qrig_trace(rig, "step: %s", KINDS[kind].name);
        KINDS[kind].take();
        run_for(below(PAUSES_US[below(4)]));
    }
    restore_service();
}

int main(int count, char **words)
{
    if (count != 4) qrig_exit("usage: products c|mixed FIRST_SEED COUNT, or products c|mixed SEED trace");
    FILE *trace = strcmp(words[3], "trace") == 0 ? stdout : NULL;
    unsigned long first = strtoul(words[2], NULL, 10), seeds = trace ? 1 : strtoul(words[3], NULL, 10), failed = 0;
    for (uint64_t seed = first; seed < first + seeds; seed++) {
        run_product(seed, strcmp(words[1], "mixed") == 0, trace);
        if (!rig->failure[0]) continue;
        printf("%s\n", rig->failure);
        fflush(stdout);
        failed++;
    }
    printf("%lu products, %lu failed\n", seeds, failed);
    quoring_rig_free(rig);
    return failed != 0;
}

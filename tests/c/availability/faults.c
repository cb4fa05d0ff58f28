/* Field faults: which ones a seed draws, and when they start and end. */
#include "availability.h"
#include "rig_parts.h"

/* These times are scaled. */
enum { CALM_START_US = 10 * SECOND, FAULTS_US = 120 * SECOND, MARGINAL_FAULTS_US = 600 * SECOND };

enum { MAX_FAULTS = 3 };

typedef struct {
    unsigned least, most;
} range_ms_t;

typedef enum { OF_ANY_BOARD, OF_A_MARGINAL_BOARD, OF_ALL_BOARDS } reach_t;

/* A run draws each fault's duration, and the pause between its occurrences, from these ranges. */
static const struct {
    const char *name;
    reach_t reach;
    uint32_t rig_fault; /* a QUORING_FAULT_... bit */
    range_ms_t lasts, rests;
} KIND[KINDS] = {
    [NONE] = {.name = "none"},
    [DIES] = {"dies", OF_ANY_BOARD, QUORING_FAULT_POWER, {3000, 30000}, {10000, 40000}},
    [RESETS] = {"resets", OF_A_MARGINAL_BOARD, QUORING_FAULT_POWER, {50, 2000}, {300, 20000}},
    /* Its pause elapses only while the board is active. */
    [BROWNS_OUT] = {"browns out", OF_A_MARGINAL_BOARD, QUORING_FAULT_POWER, {50, 1000}, {5, 5000}},
    [STALLS] = {"stalls", OF_A_MARGINAL_BOARD, QUORING_FAULT_HANG, {100, 2000}, {500, 20000}},
    [OWN_SENSOR] = {"own sensor", OF_A_MARGINAL_BOARD, QUORING_FAULT_SENSOR, {100, 3000}, {300, 20000}},
    [LOOSE_PLUG] = {"loose plug", OF_A_MARGINAL_BOARD, QUORING_FAULT_PLUG, {20, 3000}, {100, 20000}},
    [BAD_SENDER] = {"bad sender", OF_A_MARGINAL_BOARD, QUORING_FAULT_TRANSCEIVER, {2000, 600000}, {1000, 10000}},
    [BAD_RECEIVER] = {"bad receiver", OF_A_MARGINAL_BOARD, QUORING_FAULT_RECEIVER, {2000, 600000}, {1000, 10000}},
    [SPARKS] = {"sparks", OF_ALL_BOARDS, QUORING_FAULT_SPARKS, {2, 30}, {500, 5000}},
    [SHORTED_BUS] = {"shorted bus", OF_ALL_BOARDS, QUORING_FAULT_LINK, {200, 3000}, {2000, 20000}},
    [SHARED_SENSOR] = {"shared sensor", OF_ALL_BOARDS, QUORING_FAULT_SENSOR, {200, 3000}, {2000, 20000}},
    /* The checker then treats every board as unhealthy. */
    [BROKEN_ACTUATOR] = {"broken actuator", OF_ALL_BOARDS, QUORING_FAULT_SENSOR, {2000, 60000}, {2000, 20000}},
    [LAGGING_GATEWAY] = {"lagging gateway", OF_ALL_BOARDS, QUORING_FAULT_LAG, {5000, 120000}, {2000, 20000}},
    [UPDATES] = {"updates", OF_ANY_BOARD, QUORING_FAULT_POWER, {200, 2000}, {100, 5000}},
};

/* Each fault has its own stream of random numbers, so that all library versions get the same
 * schedule. */
typedef struct {
    kind_t kind;
    uint64_t stream;
    uint64_t lasts_us, rests_us;
    uint64_t next; /* at which it begins or ends */
    bool is_on;
    uint8_t victim; /* QUORING_NO_NODE until it first begins */
    uint8_t error_percent;
    quoring_request_t transfer; /* before an update; 0 for none */
} fault_t;

/* The drawn faults, and then a final power cut of the active node, during or after them. */
static fault_t faults[MAX_FAULTS + 1];
static fault_t *last_cut;
static uint64_t lag_us, faults_end, run_end;

#define EACH_FAULT(fault) for (fault_t *fault = faults; fault <= last_cut; fault++)

static uint64_t now(void) { return quoring_rig_time_us(machine.rig); }

/* ---- What a seed draws ----------------------------------------------------------------------- */

/* Each doubling within the range is about as likely as any other. */
static uint64_t draw_time(uint64_t *stream, range_ms_t range)
{
    unsigned doublings = 0;
    while (range.least << (doublings + 1) < range.most) doublings++;
    uint64_t low = (uint64_t)range.least << qrig_draw(stream, doublings + 1);
    uint64_t high = 2 * low < range.most ? 2 * low : range.most;
    return scaled(low * MS + qrig_draw(stream, (high - low) * MS));
}

static fault_t draw_fault(uint64_t *stream, kind_t kind)
{
    fault_t fault = {.kind = kind, .next = NEVER, .victim = QUORING_NO_NODE};
    if (kind == NONE) return fault;
    fault.stream = qrig_draw(stream, UINT32_MAX);
    fault.lasts_us = draw_time(stream, KIND[kind].lasts);
    fault.rests_us = draw_time(stream, KIND[kind].rests);
    fault.next = calm_start_us() + scaled(qrig_draw(stream, 30 * SECOND));
    fault.error_percent = (uint8_t)(10 + qrig_draw(stream, 86));
    return fault;
}

static void draw_last_cut(uint64_t *stream)
{
    *last_cut = draw_fault(stream, DIES);
    last_cut->lasts_us = scaled(4 * SECOND);
    last_cut->rests_us = scaled(60 * SECOND);
    bool is_among_others = qrig_draw(stream, 2);
    if (is_among_others) last_cut->next = faults_end - scaled(10 * SECOND);
    else last_cut->next = faults_end + draw_time(stream, (range_ms_t){1000, 30000});
    run_end = last_cut->next + scaled(15 * SECOND);
}

void draw_faults(uint64_t *stream)
{
    unsigned count = qrig_draw(stream, 5) < 3 ? 1 : qrig_draw(stream, 3) ? 2 : MAX_FAULTS;
    last_cut = faults + count;
    faults_end = scaled(FAULTS_US);
    lag_us = draw_time(stream, (range_ms_t){100, 6000});
    for (fault_t *fault = faults; fault < last_cut; fault++) {
        kind_t kind = count == 1 ? qrig_draw(stream, KINDS) : 1 + qrig_draw(stream, KINDS - 1);
        if (kind == LAGGING_GATEWAY && machine.has_separate_bank) kind = DIES;
        *fault = draw_fault(stream, kind);
        if (KIND[kind].rig_fault == QUORING_FAULT_SENSOR) machine.sets_fitness = true;
        if (kind == LAGGING_GATEWAY) machine.links = BUS_AND_GATEWAY;
        if (KIND[kind].reach == OF_A_MARGINAL_BOARD) faults_end = scaled(MARGINAL_FAULTS_US);
    }
    draw_last_cut(stream);
}

kind_t only_fault(void) { return last_cut == faults + 1 ? faults[0].kind : KINDS; }

const char *name_of(kind_t kind) { return KIND[kind].name; }

void print_faults(void)
{
    for (const fault_t *fault = faults; fault < last_cut; fault++) {
        printf("%s%s", fault == faults ? "" : " + ", name_of(fault->kind));
    }
}

uint64_t calm_start_us(void) { return scaled(CALM_START_US); }

/* ---- Fault injection ------------------------------------------------------------------------- */

/* Returns a fault of this kind that acts on the board, or with QUORING_NO_NODE on all. */
static const fault_t *acting(kind_t kind, uint8_t id)
{
    EACH_FAULT(fault) {
        if (fault->is_on && fault->kind == kind && fault->victim == id) return fault;
    }
    return NULL;
}

static uint8_t error_percent(const fault_t *fault) { return fault ? fault->error_percent : 0; }

static void set_faults_of_board(uint8_t id)
{
    quoring_rig_t *rig = machine.rig;
    bool has_power = !acting(DIES, id) && !acting(RESETS, id) && !acting(BROWNS_OUT, id) && !acting(UPDATES, id);
    bool had_power = !(quoring_rig_faults(rig, id) & QUORING_FAULT_POWER);
    if (has_power != had_power) quoring_rig_power(rig, id, has_power, QUORING_OLD_FIRMWARE);
    quoring_rig_hang(rig, id, acting(STALLS, id));
    quoring_rig_plug(rig, id, !acting(LOOSE_PLUG, id));
    quoring_rig_sensor(rig, id, !acting(OWN_SENSOR, id));
    quoring_rig_transceiver(rig, id, error_percent(acting(BAD_SENDER, id)));
    quoring_rig_receiver(rig, id, error_percent(acting(BAD_RECEIVER, id)));
    machine.sees_failed_sensor[id] = acting(OWN_SENSOR, id) || acting(SHARED_SENSOR, QUORING_NO_NODE);
}

static void set_faults(void)
{
    quoring_rig_t *rig = machine.rig;
    const uint8_t all = QUORING_NO_NODE;
    quoring_rig_link(rig, QUORING_FIRST_LINK, all, acting(SHORTED_BUS, all) ? QUORING_LINK_SHORTED : QUORING_LINK_WORKS);
    quoring_rig_sensor(rig, all, !acting(SHARED_SENSOR, all));
    quoring_rig_sparks(rig, acting(SPARKS, all) ? NEVER : 0);
    quoring_rig_lag(rig, acting(LAGGING_GATEWAY, all) ? lag_us : 0);
    machine.is_actuator_broken = acting(BROKEN_ACTUATOR, all);
    quoring_rig_expect_unfit(rig, all, machine.is_actuator_broken);
    for (uint8_t id = 0; id < machine.boards; id++) set_faults_of_board(id);
}

/* ---- Updates --------------------------------------------------------------------------------- */

static quoring_status_t status_of(uint8_t id)
{
    quoring_status_t status = {0};
    quoring_t *node = quoring_rig_node(machine.rig, id);
    if (node) quoring_status(node, &status);
    return status;
}

static bool may_lose_a_board(void)
{
    for (uint8_t id = 0; id < machine.boards; id++) {
        char text[256];
        if (!status_of(id).tolerates_failure) continue;
        quoring_waits_for(quoring_rig_node(machine.rig, id), text, sizeof text);
        if (!text[0]) return true;
    }
    return false;
}

/* Takes the steps of "Rolling update" in the guide. Returns whether the board may be switched
 * off. */
static bool prepare_update(fault_t *update)
{
    quoring_t *node = quoring_rig_node(machine.rig, update->victim);
    bool has_asked = update->transfer > 0;
    if (has_asked && node && quoring_result(node, update->transfer, NULL, NULL) == QUORING_BUSY) return false;
    update->transfer = 0;
    if (status_of(update->victim).role != QUORING_LEADER) return has_asked || may_lose_a_board();
    if (!may_lose_a_board()) return false;
    quoring_rig_expect_handover(machine.rig, update->victim);
    update->transfer = quoring_transfer(quoring_rig_node(machine.rig, update->victim), QUORING_NO_NODE);
    return false;
}

/* ---- Start and end of a fault ---------------------------------------------------------------- */

static void switch_over(fault_t *fault)
{
    fault->is_on = !fault->is_on;
    uint64_t mean_us = fault->is_on ? fault->lasts_us : fault->rests_us;
    fault->next = now() + mean_us * (500 + qrig_draw(&fault->stream, 1000)) / 1000;
    if (machine.trace) {
        fprintf(machine.trace, "%8.3f  the trouble \"%s\" of board %u %s\n", (double)now() / SECOND, name_of(fault->kind),
                fault->victim, fault->is_on ? "begins" : "ends");
    }
    set_faults();
}

/* Half of the faults start on the active node. The witness is the last choice whichever node is
 * active, so that a fault hits it with all library versions or with none. */
static void choose_victim(fault_t *fault)
{
    bool hits_active_node = fault == last_cut || qrig_draw(&fault->stream, 2);
    unsigned steps = hits_active_node ? 0 : 1 + qrig_draw(&fault->stream, machine.boards - 1u);
    unsigned nodes = machine.boards - machine.has_witness;
    fault->victim = (uint8_t)(steps == nodes ? WITNESS : (machine.last_active + steps) % nodes);
    if (KIND[fault->kind].reach != OF_A_MARGINAL_BOARD) return;
    quoring_rig_expect_faults(machine.rig, fault->victim, KIND[fault->kind].rig_fault);
}

static bool victim_drives(const fault_t *fault) { return quoring_rig_driver(machine.rig) == fault->victim; }

static bool may_begin(fault_t *fault)
{
    if (fault->kind == UPDATES) return prepare_update(fault);
    return fault->kind != BROWNS_OUT || victim_drives(fault);
}

static void begin(fault_t *fault)
{
    bool needs_victim = fault->victim == QUORING_NO_NODE || fault->kind == DIES;
    if (needs_victim && KIND[fault->kind].reach != OF_ALL_BOARDS) choose_victim(fault);
    if (may_begin(fault)) switch_over(fault);
    else fault->next = now() + cycle_us();
}

static void end(fault_t *fault)
{
    if (fault->kind == UPDATES) machine.is_updated[fault->victim] = true;
    switch_over(fault);
    if (fault->kind == UPDATES) fault->victim = (uint8_t)((fault->victim + 1) % machine.boards);
}

static uint64_t earlier(uint64_t one, uint64_t other) { return one < other ? one : other; }

/* Does what is due, and returns when the fault must be looked at again. */
static uint64_t step_fault(fault_t *fault)
{
    uint64_t final_end = fault == last_cut ? NEVER : faults_end;
    if (now() >= final_end) {
        if (fault->is_on) end(fault);
        return NEVER;
    }
    bool watches_victim = fault->kind == BROWNS_OUT && fault->victim != QUORING_NO_NODE;
    if (watches_victim && !fault->is_on && !victim_drives(fault)) fault->next = now() + fault->rests_us;
    if (now() >= fault->next) (fault->is_on ? end : begin)(fault);
    return earlier(fault->next, fault->kind == BROWNS_OUT ? earlier(final_end, now() + cycle_us()) : final_end);
}

const char *run_faults(void)
{
    const char *failure = NULL;
    while (!failure && now() < run_end) {
        uint64_t next = run_end;
        EACH_FAULT(fault) next = earlier(next, step_fault(fault));
        failure = quoring_rig_run(machine.rig, next - now(), 0);
    }
    return failure;
}

/* The troubles of the field: which ones a seed draws, and when they come and go. */
#include "availability.h"
#include "rig_parts.h"

/* These times are scaled. */
enum { CALM_START_US = 10 * SECOND, TROUBLES_US = 120 * SECOND, MARGINAL_TROUBLES_US = 600 * SECOND };

enum { MAX_TROUBLES = 3 };

typedef struct {
    unsigned least, most;
} range_ms_t;

typedef enum { OF_ANY_BOARD, OF_A_MARGINAL_BOARD, OF_ALL_BOARDS } reach_t;

/* A run draws from the two ranges how long a trouble lasts, and how long it rests. */
static const struct {
    const char *name;
    reach_t reach;
    uint32_t fault;
    range_ms_t lasts, rests;
} KIND[KINDS] = {
    [NONE] = {.name = "none"},
    [DIES] = {"dies", OF_ANY_BOARD, QUORING_FAULT_POWER, {3000, 30000}, {10000, 40000}},
    [RESETS] = {"resets", OF_A_MARGINAL_BOARD, QUORING_FAULT_POWER, {50, 2000}, {300, 20000}},
    /* Its rest passes only while it drives. */
    [BROWNS_OUT] = {"browns out", OF_A_MARGINAL_BOARD, QUORING_FAULT_POWER, {50, 1000}, {5, 5000}},
    [STALLS] = {"stalls", OF_A_MARGINAL_BOARD, QUORING_FAULT_HANG, {100, 2000}, {500, 20000}},
    [OWN_SENSOR] = {"own sensor", OF_A_MARGINAL_BOARD, QUORING_FAULT_SENSOR, {100, 3000}, {300, 20000}},
    [LOOSE_PLUG] = {"loose plug", OF_A_MARGINAL_BOARD, QUORING_FAULT_PLUG, {20, 3000}, {100, 20000}},
    [BAD_SENDER] = {"bad sender", OF_A_MARGINAL_BOARD, QUORING_FAULT_TRANSCEIVER, {2000, 600000}, {1000, 10000}},
    [BAD_RECEIVER] = {"bad receiver", OF_A_MARGINAL_BOARD, QUORING_FAULT_RECEIVER, {2000, 600000}, {1000, 10000}},
    [SPARKS] = {"sparks", OF_ALL_BOARDS, QUORING_FAULT_SPARKS, {2, 30}, {500, 5000}},
    [SHORTED_BUS] = {"shorted bus", OF_ALL_BOARDS, QUORING_FAULT_LINK, {200, 3000}, {2000, 20000}},
    [SHARED_SENSOR] = {"shared sensor", OF_ALL_BOARDS, QUORING_FAULT_SENSOR, {200, 3000}, {2000, 20000}},
    /* For the oracle, no board is fit then. */
    [BROKEN_ACTUATOR] = {"broken actuator", OF_ALL_BOARDS, QUORING_FAULT_SENSOR, {2000, 60000}, {2000, 20000}},
    [LAGGING_GATEWAY] = {"lagging gateway", OF_ALL_BOARDS, QUORING_FAULT_LAG, {5000, 120000}, {2000, 20000}},
    [UPDATES] = {"updates", OF_ANY_BOARD, QUORING_FAULT_POWER, {200, 2000}, {100, 5000}},
    [OWN_INPUT] = {"own input", OF_A_MARGINAL_BOARD, QUORING_FAULT_SENSOR, {200, 10000}, {300, 20000}},
    [SHARED_INPUT] = {"shared input", OF_ALL_BOARDS, QUORING_FAULT_SENSOR, {200, 10000}, {2000, 20000}},
    /* Some frames come just before the timeout of the input, or just after it. */
    [SLOW_INPUT] = {"slow input", OF_ALL_BOARDS, QUORING_FAULT_SENSOR, {5000, 60000}, {2000, 20000}},
    [LATE_INPUT] = {"late input", OF_ALL_BOARDS, QUORING_FAULT_SENSOR, {5000, 60000}, {2000, 20000}},
    /* A board loses the bus of the device, and keeps the other one. */
    [CUT_BUS] = {"cut bus", OF_A_MARGINAL_BOARD, QUORING_FAULT_LINK, {200, 10000}, {300, 20000}},
};

/* Each trouble has its own stream of random numbers, so that all libraries meet the same one. */
typedef struct {
    kind_t kind;
    uint64_t stream;
    uint64_t lasts_us, rests_us;
    uint64_t next; /* at which it begins or ends */
    bool is_on;
    uint8_t victim; /* QUORING_NO_NODE until it first begins */
    uint8_t error_percent;
    quoring_request_t transfer; /* before an update; 0 for none */
} trouble_t;

/* The drawn ones, and then the last cut of the holder's power, which comes during or after them. */
static trouble_t troubles[MAX_TROUBLES + 1];
static trouble_t *last_cut;
static uint64_t lag_us, troubles_end, run_end;

#define EACH_TROUBLE(trouble) for (trouble_t *trouble = troubles; trouble <= last_cut; trouble++)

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

static trouble_t draw_trouble(uint64_t *stream, kind_t kind)
{
    trouble_t trouble = {.kind = kind, .next = NEVER, .victim = QUORING_NO_NODE};
    if (kind == NONE) return trouble;
    trouble.stream = qrig_draw(stream, UINT32_MAX);
    trouble.lasts_us = draw_time(stream, KIND[kind].lasts);
    trouble.rests_us = draw_time(stream, KIND[kind].rests);
    trouble.next = calm_start_us() + scaled(qrig_draw(stream, 30 * SECOND));
    trouble.error_percent = (uint8_t)(10 + qrig_draw(stream, 86));
    return trouble;
}

static void draw_last_cut(uint64_t *stream)
{
    *last_cut = draw_trouble(stream, DIES);
    last_cut->lasts_us = scaled(4 * SECOND);
    last_cut->rests_us = scaled(60 * SECOND);
    bool is_among_others = qrig_draw(stream, 2);
    if (is_among_others) last_cut->next = troubles_end - scaled(10 * SECOND);
    else last_cut->next = troubles_end + draw_time(stream, (range_ms_t){1000, 30000});
    run_end = last_cut->next + scaled(15 * SECOND);
}

void draw_troubles(uint64_t *stream, kind_t kinds)
{
    unsigned count = qrig_draw(stream, 5) < 3 ? 1 : qrig_draw(stream, 3) ? 2 : MAX_TROUBLES;
    last_cut = troubles + count;
    troubles_end = machine.commissioning_us + scaled(TROUBLES_US);
    lag_us = draw_time(stream, (range_ms_t){100, 6000});
    for (trouble_t *trouble = troubles; trouble < last_cut; trouble++) {
        kind_t kind = count == 1 ? qrig_draw(stream, kinds) : 1 + qrig_draw(stream, kinds - 1);
        if (kind == LAGGING_GATEWAY && machine.has_separate_bank) kind = DIES;
        *trouble = draw_trouble(stream, kind);
        if (KIND[kind].fault == QUORING_FAULT_SENSOR) machine.sets_fitness = true;
        if (kind == CUT_BUS && machine.links == ONE_BUS) machine.links = TWO_BUSES;
        if (kind == LAGGING_GATEWAY) machine.links = BUS_AND_GATEWAY;
        if (KIND[kind].reach == OF_A_MARGINAL_BOARD) troubles_end = machine.commissioning_us + scaled(MARGINAL_TROUBLES_US);
    }
    draw_last_cut(stream);
}

kind_t only_trouble(void) { return last_cut == troubles + 1 ? troubles[0].kind : KINDS; }

bool has_trouble(kind_t kind)
{
    for (const trouble_t *trouble = troubles; trouble < last_cut; trouble++) {
        if (trouble->kind == kind) return true;
    }
    return false;
}

const char *name_of(kind_t kind) { return KIND[kind].name; }

void print_troubles(void)
{
    for (const trouble_t *trouble = troubles; trouble < last_cut; trouble++) {
        printf("%s%s", trouble == troubles ? "" : " + ", name_of(trouble->kind));
    }
}

uint64_t calm_start_us(void) { return machine.commissioning_us + scaled(CALM_START_US); }

/* ---- What the rig is told -------------------------------------------------------------------- */

/* Returns a trouble of this kind that acts on the board, or with QUORING_NO_NODE on all. */
static const trouble_t *acting(kind_t kind, uint8_t id)
{
    EACH_TROUBLE(trouble) {
        if (trouble->is_on && trouble->kind == kind && trouble->victim == id) return trouble;
    }
    return NULL;
}

static uint8_t error_percent(const trouble_t *trouble) { return trouble ? trouble->error_percent : 0; }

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
    machine.lacks_input[id] = acting(OWN_INPUT, id) || acting(SHARED_INPUT, QUORING_NO_NODE);
    quoring_rig_expect_unfit(rig, id, acting(OWN_INPUT, id));
}

/* A link has one fault at a time, so the last one here wins. */
static void set_fault_of_link(uint8_t link)
{
    uint8_t victim = QUORING_NO_NODE, fault = QUORING_LINK_WORKS;
    for (uint8_t id = 0; id < machine.boards; id++) {
        if (link == machine.device_bus && acting(CUT_BUS, id)) victim = id, fault = QUORING_LINK_CUT;
    }
    if (link == QUORING_FIRST_LINK && acting(SHORTED_BUS, QUORING_NO_NODE)) victim = QUORING_NO_NODE, fault = QUORING_LINK_SHORTED;
    quoring_rig_link(machine.rig, link, victim, fault);
}

static void set_faults(void)
{
    quoring_rig_t *rig = machine.rig;
    const uint8_t all = QUORING_NO_NODE;
    set_fault_of_link(QUORING_FIRST_LINK);
    if (machine.links == TWO_BUSES) set_fault_of_link(QUORING_SECOND_LINK);
    quoring_rig_sensor(rig, all, !acting(SHARED_SENSOR, all));
    quoring_rig_sparks(rig, acting(SPARKS, all) ? NEVER : 0);
    quoring_rig_lag(rig, acting(LAGGING_GATEWAY, all) ? lag_us : 0);
    machine.is_actuator_broken = acting(BROKEN_ACTUATOR, all);
    machine.is_input_slow = acting(SLOW_INPUT, all);
    machine.is_input_late = acting(LATE_INPUT, all);
    /* A slow input is too late for a board that misses one of its frames in an erase. */
    bool is_input_bad = acting(SHARED_INPUT, all) || machine.is_input_slow || machine.is_input_late;
    quoring_rig_expect_unfit(rig, all, is_input_bad || machine.is_actuator_broken);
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

/* Takes the steps of "New firmware" in the guide. Returns whether the board may be switched off. */
static bool prepare_update(trouble_t *update)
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

/* ---- The course of a trouble ----------------------------------------------------------------- */

static void switch_over(trouble_t *trouble)
{
    trouble->is_on = !trouble->is_on;
    uint64_t mean_us = trouble->is_on ? trouble->lasts_us : trouble->rests_us;
    trouble->next = now() + mean_us * (500 + qrig_draw(&trouble->stream, 1000)) / 1000;
    if (machine.trace) {
        fprintf(machine.trace, "%8.3f  the trouble \"%s\" of board %u %s\n", (double)now() / SECOND, name_of(trouble->kind),
                trouble->victim, trouble->is_on ? "begins" : "ends");
    }
    set_faults();
}

/* Half of the troubles begin at the holder. */
static void choose_victim(trouble_t *trouble)
{
    bool hits_holder = trouble == last_cut || qrig_draw(&trouble->stream, 2);
    unsigned steps = hits_holder ? 0 : 1 + qrig_draw(&trouble->stream, machine.boards - 1u);
    trouble->victim = (uint8_t)((machine.last_driver + steps) % machine.boards);
    if (KIND[trouble->kind].reach != OF_A_MARGINAL_BOARD) return;
    quoring_rig_expect_faults(machine.rig, trouble->victim, KIND[trouble->kind].fault);
}

static bool victim_drives(const trouble_t *trouble) { return quoring_rig_driver(machine.rig) == trouble->victim; }

static bool may_begin(trouble_t *trouble)
{
    if (trouble->kind == UPDATES) return prepare_update(trouble);
    return trouble->kind != BROWNS_OUT || victim_drives(trouble);
}

static void begin(trouble_t *trouble)
{
    bool needs_victim = trouble->victim == QUORING_NO_NODE || trouble->kind == DIES;
    if (needs_victim && KIND[trouble->kind].reach != OF_ALL_BOARDS) choose_victim(trouble);
    if (may_begin(trouble)) switch_over(trouble);
    else trouble->next = now() + cycle_us();
}

static void end(trouble_t *trouble)
{
    if (trouble->kind == UPDATES) machine.is_updated[trouble->victim] = true;
    switch_over(trouble);
    if (trouble->kind == UPDATES) trouble->victim = (uint8_t)((trouble->victim + 1) % machine.boards);
}

static uint64_t earlier(uint64_t one, uint64_t other) { return one < other ? one : other; }

/* Does what is due, and returns when the trouble must be looked at again. */
static uint64_t run_trouble(trouble_t *trouble)
{
    uint64_t final_end = trouble == last_cut ? NEVER : troubles_end;
    if (now() >= final_end) {
        if (trouble->is_on) end(trouble);
        return NEVER;
    }
    bool watches_victim = trouble->kind == BROWNS_OUT && trouble->victim != QUORING_NO_NODE;
    if (watches_victim && !trouble->is_on && !victim_drives(trouble)) trouble->next = now() + trouble->rests_us;
    if (now() >= trouble->next) (trouble->is_on ? end : begin)(trouble);
    return earlier(trouble->next, trouble->kind == BROWNS_OUT ? earlier(final_end, now() + cycle_us()) : final_end);
}

const char *suffer_troubles(void)
{
    const char *failure = NULL;
    while (!failure && now() < run_end) {
        uint64_t next = run_end;
        EACH_TROUBLE(trouble) next = earlier(next, run_trouble(trouble));
        failure = quoring_rig_run(machine.rig, next - now(), 0);
    }
    return failure;
}

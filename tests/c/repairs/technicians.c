/* What two technicians do to the machine. */
#include "repairs.h"

enum { ACTIONS = 6, LONGEST_HOLD_US = 15 * SECOND };
enum { STORM = QUORING_FAULT_POWER | QUORING_FAULT_PLUG | QUORING_FAULT_LOSS | QUORING_FAULT_DRIFT };

/* The last board that has left each place. */
static struct {
    quoring_rig_spare_t *spare;
    flash_t flash;
} shelf[MAX_BOARDS];

static uint64_t chance;

static uint32_t below(uint64_t limit) { return qrig_draw(&chance, limit); }
static bool is_one_in(uint32_t count) { return below(count) == 0; }
static uint8_t any_place(void) { return (uint8_t)below(rig->config.nodes); }
static uint8_t any_button(void) { return is_one_in(2) ? QUORING_BEGIN : QUORING_ERASE; }
static void wait_us(uint64_t us) { pass_time(us, 0); }
static void power(uint8_t id, bool is_on) { quoring_rig_power(rig, id, is_on, QUORING_OLD_FIRMWARE); }

bool await_whole(void)
{
    for (int looks = 0; looks < 40 && !is_whole(); looks++) wait_us(SECOND / 2);
    return is_whole() || rig->failure[0];
}

/* ---- Buttons --------------------------------------------------------------------------------- */

static void keep(uint8_t id, uint8_t buttons, uint64_t us)
{
    quoring_rig_buttons(rig, id, buttons);
    wait_us(us);
}

/* The contact bounces, and also opens for a moment while it is held. */
void hold(uint8_t id, uint8_t button)
{
    qrig_trace(rig, "%s is held on board %u", button == QUORING_BEGIN ? "BEGIN" : "ERASE", id);
    for (int part = 0; part < 2; part++) {
        keep(id, button, below(20 * MS));
        keep(id, 0, below(20 * MS));
        keep(id, button, 1700 * MS + below(500 * MS));
    }
    truth.places[id].asked |= button;
    truth.places[id].asked_at = rig->now;
    keep(id, 0, below(20 * MS));
    keep(id, button, below(20 * MS));
    keep(id, 0, SECOND / 2);
}

/* None of these is a request. */
static void misuse_button(uint8_t id, uint8_t button)
{
    uint32_t kind = below(5);
    qrig_trace(rig, "button %u of board %u has fault %u", button, id, kind);
    if (kind == 0) keep(id, button, below(2700 * MS));
    if (kind == 1) keep(id, button, LONGEST_HOLD_US + SECOND / 2);
    if (kind == 2) {
        quoring_rig_buttons(rig, id, button);
        power(id, true);
        wait_us(4 * SECOND);
    }
    if (kind == 3) {
        keep(id, button, 4 * SECOND);
        keep(id, QUORING_BEGIN | QUORING_ERASE, 4 * SECOND);
    }
    for (int pulse = 0; kind == 4 && pulse < 8; pulse++) {
        keep(id, button, below(SECOND));
        keep(id, 0, 250 * MS);
    }
    keep(id, 0, SECOND / 2);
}

/* ---- Boards ---------------------------------------------------------------------------------- */

static void take_out(uint8_t id)
{
    free(shelf[id].spare);
    shelf[id].spare = quoring_rig_take_out(rig, id);
    shelf[id].flash = truth.places[id].flash;
    shelf[id].flash.is_used = shelf[id].flash.lineage != 0;
    truth.places[id].flash = (flash_t){0};
}

void fill_shelf(void)
{
    EACH_PLACE(id) take_out(id);
}

void clear_shelf(void)
{
    for (int id = 0; id < MAX_BOARDS; id++) free(shelf[id].spare);
    memset(shelf, 0, sizeof shelf);
}

/* Half of the old boards are thrown away, so the shelf keeps older ones. */
static void remove_board(uint8_t id)
{
    if (!shelf[id].spare || is_one_in(2)) take_out(id);
    truth.places[id].flash = (flash_t){0};
}

void put_in_blank(uint8_t id)
{
    qrig_trace(rig, "a blank board replaces board %u", id);
    remove_board(id);
    quoring_rig_replace(rig, id);
}

static void put_in_used(uint8_t id, uint8_t from)
{
    quoring_rig_spare_t *spare = shelf[from].spare;
    flash_t flash = shelf[from].flash;
    if (!spare || is_witness(id) != is_witness(from)) return;
    qrig_trace(rig, "used board %u of lineage %u replaces board %u", from, flash.lineage, id);
    shelf[from].spare = NULL;
    remove_board(id);
    truth.places[id].flash = flash;
    quoring_rig_put_in(rig, id, spare);
}

/* A witness has no buttons, so it is replaced. */
static void erase_alone(uint8_t id)
{
    quoring_rig_plug(rig, id, false);
    if (is_witness(id)) {
        put_in_blank(id);
        return;
    }
    power(id, true);
    wait_us(SECOND);
    hold(id, QUORING_ERASE);
}

void commission(void)
{
    wait_us(SECOND);
    hold(0, QUORING_BEGIN);
    await_whole();
}

/* ---- The careless one ------------------------------------------------------------------------ */

static void risk_power_cut(uint8_t id)
{
    if (is_one_in(3)) quoring_rig_cut_in_flash(rig, id, 1 + below(is_one_in(2) ? 3 : 14));
}

static void use_button(uint8_t id, uint8_t button)
{
    risk_power_cut(id);
    if (is_one_in(4)) misuse_button(id, button);
    else hold(id, button);
}

/* Brings a power supply or a plug into either state. */
static void fiddle(uint8_t id)
{
    if (is_one_in(2)) power(id, is_one_in(2));
    else quoring_rig_plug(rig, id, is_one_in(2));
}

/* Now and then, a board that is only off or unplugged is taken for a blank spare. */
static void try_rescue(uint8_t survivor)
{
    EACH_PLACE(id) {
        if (id == survivor) continue;
        if (is_one_in(8)) fiddle(id);
        else if (is_one_in(8)) put_in_used(id, id);
        else put_in_blank(id);
        risk_power_cut(id);
    }
    wait_us(is_one_in(4) ? below(8 * SECOND) : 8 * SECOND);
    if (is_one_in(3)) quoring_rig_cut_in_flash(rig, survivor, 1 + below(4));
    use_button(is_one_in(5) ? any_place() : survivor, is_one_in(5) ? QUORING_ERASE : QUORING_BEGIN);
}

static void act(uint8_t id)
{
    switch (below(12)) {
    case 0: put_in_blank(id); risk_power_cut(id); break;
    case 1: put_in_used(id, is_one_in(8) ? any_place() : id); break;
    case 2:
        quoring_rig_plug(rig, id, false);
        put_in_used(id, id);
        risk_power_cut(id);
        erase_alone(id);
        quoring_rig_plug(rig, id, true);
        break;
    case 3: use_button(id, any_button()); break;
    case 4: use_button(0, QUORING_BEGIN); break;
    case 5: fiddle(id); break;
    case 6:
        quoring_rig_plug(rig, id, false);
        wait_us(below(12 * SECOND));
        use_button(id, any_button());
        quoring_rig_plug(rig, id, true);
        break;
    case 7: pass_time(below(8 * SECOND), STORM); break;
    default: try_rescue(id);
    }
}

static void repair_buses(void)
{
    for (uint8_t bus = 0; bus < rig->links; bus++) quoring_rig_link(rig, bus, QUORING_NO_NODE, QUORING_LINK_WORKS);
}

/* Either bus alone must be enough for all rules of the service. */
static void cut_one_bus(void)
{
    uint8_t bus = (uint8_t)below(MAX_LINKS), victim = is_one_in(2) ? any_place() : QUORING_NO_NODE;
    repair_buses();
    if (is_one_in(3)) return;
    qrig_trace(rig, "bus %u is cut at board %u", bus, victim);
    quoring_rig_link(rig, bus, victim, QUORING_LINK_CUT);
}

void work_carelessly(uint64_t seed)
{
    chance = ~seed;
    bool has_faults_in_first_start = is_one_in(5);
    EACH_PLACE(id) {
        if (has_faults_in_first_start) risk_power_cut(id);
    }
    wait_us(SECOND);
    hold(0, QUORING_BEGIN);
    if (has_faults_in_first_start) wait_us(below(10 * SECOND));
    else await_whole();
    for (uint32_t actions = 1 + below(ACTIONS); actions > 0; actions--) {
        if (equipment.has_second_bus) cut_one_bus();
        act(any_place());
        wait_us(below(is_one_in(2) ? SECOND : 6 * SECOND));
    }
}

/* ---- The careful one, who follows the README of the pump ------------------------------------- */

static bool has_own_log(uint8_t id)
{
    return rig->boards[id].node && runs_node(&rig->boards[id]) && truth.lineage && truth.places[id].flash.lineage == truth.lineage &&
           !rig->boards[id].status.is_recovering;
}

/* Returns the board with the longest log of the machine, or QUORING_NO_NODE. */
static uint8_t find_survivor(void)
{
    uint8_t best = QUORING_NO_NODE;
    EACH_PLACE(id) {
        if (has_own_log(id) && (best == QUORING_NO_NODE || rig->boards[id].status.last > rig->boards[best].status.last)) best = id;
    }
    return best;
}

/* A board counts as used if it has an error, or the log or the id of another machine. */
static bool is_used(uint8_t id, uint8_t survivor)
{
    const board_t *board = &rig->boards[id];
    if (is_witness(id) && truth.places[id].flash.is_used) return true;
    if (!board->config.cluster || has_own_log(id)) return false;
    if (!runs_node(board) || board->config.cluster != rig->boards[survivor].config.cluster) return true;
    return truth.places[id].flash.lineage && truth.places[id].flash.lineage != truth.lineage;
}

/* Returns whether a majority of the voters has stayed in the machine with its logs. */
static bool has_majority(uint8_t survivor)
{
    int votes = 0;
    EACH_PLACE(id) {
        if (truth.places[survivor].flash.voters >> id & 1) votes += has_own_log(id) && !truth.places[id].flash.is_used ? 1 : -1;
    }
    return votes > 0;
}

static void connect_all(void)
{
    EACH_PLACE(id) quoring_rig_plug(rig, id, true);
}

/* An erased board would take the old id again from one that is not erased yet. */
static void begin_anew(void)
{
    EACH_PLACE(id) quoring_rig_plug(rig, id, false);
    EACH_PLACE(id) {
        if (rig->boards[id].config.cluster) erase_alone(id);
    }
    connect_all();
    commission();
}

static void rescue(uint8_t survivor)
{
    EACH_PLACE(id) {
        if (id != survivor && truth.places[id].flash.lineage) erase_alone(id);
    }
    connect_all();
    wait_us(10 * SECOND);
    hold(survivor, QUORING_BEGIN);
}

/* If BEGIN does nothing, the survivor's diagnosis shows which spares it does not count as blank. */
static void erase_unheard_spares(uint8_t survivor)
{
    quoring_diagnosis_t diagnosis = {0};
    quoring_diagnose(quoring_rig_node(rig, survivor), &diagnosis);
    if (diagnosis.present.cause != QUORING_CAUSE_LOST_LOGS) return;
    EACH_PLACE(id) {
        if (id == survivor || diagnosis.present.nodes >> id & 1) continue;
        counts.unheard_spares++;
        erase_alone(id);
    }
    rescue(survivor);
}

/* A spare that has a part of the log from before a rescue does not join: a known limit. */
static void erase_stuck_spares(void)
{
    EACH_PLACE(id) {
        const quoring_status_t *status = &rig->boards[id].status;
        if (!status->is_recovering || status->last == 0 || status->leader != QUORING_NO_NODE) continue;
        counts.stuck_spares++;
        erase_alone(id);
    }
    connect_all();
}

static void erase_used_boards(uint8_t survivor)
{
    EACH_PLACE(id) {
        if (is_used(id, survivor)) erase_alone(id);
    }
    connect_all();
}

/* The buttons cannot rescue it. With one log left, it stops if the witness is blank, or has voted
 * for the other node: a known limit. */
static void save_machine_with_witness(uint8_t survivor)
{
    erase_used_boards(survivor);
    if (await_whole() || qrig_leader(rig)) return;
    bool has_both_logs = true;
    for (uint8_t id = 0; id < WITNESS; id++) has_both_logs &= has_own_log(id) && !truth.places[id].flash.is_used;
    if (has_both_logs) return;
    counts.lost_machines++;
    begin_anew();
}

static void save_machine(uint8_t survivor)
{
    erase_used_boards(survivor);
    if (!await_whole() && !has_majority(survivor)) rescue(survivor);
    if (!await_whole()) erase_stuck_spares();
    if (!await_whole()) erase_unheard_spares(survivor);
    /* The cluster can stop if a board is lost while the voters change: a known limit. */
    if (await_whole() || !truth.is_adding) return;
    counts.stuck_changes++;
    rescue(survivor);
}

void repair_by_the_book(void)
{
    qrig_trace(rig, "the careful technician comes");
    wait_us(MS);
    if (equipment.has_second_bus) repair_buses();
    connect_all();
    EACH_PLACE(id) {
        quoring_rig_cut_in_flash(rig, id, 0);
        if (!rig->boards[id].is_on) power(id, true);
    }
    wait_us(4 * SECOND);
    uint8_t survivor = find_survivor();
    if (survivor == QUORING_NO_NODE) begin_anew();
    else if (equipment.has_witness) save_machine_with_witness(survivor);
    else save_machine(survivor);
    if (!await_whole()) qrig_fail(rig, "the careful technician does not get the machine to work.");
}

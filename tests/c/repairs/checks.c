/* Tracks the logs, and checks each repair that observer.c reports. A repair may lose commands only
 * if it passes here, as "A majority loses its logs" in known-limits.md describes. */
#include "repairs.h"

/* A repair follows its button within the first time, and a commission within the second. */
enum { REPAIR_US = SECOND, FOUNDING_US = 16 * SECOND };

/* Two boards that have been sound for this long have heard each other. */
enum { HEARING_US = 3 * SECOND };

enum { TERMS_OF_A_RESCUE = 1000000 };

truth_t truth;
counts_t counts;

bool has_all(const commands_t *commands, const commands_t *wanted)
{
    for (size_t at = 0; at < sizeof commands->bits; at++) {
        if (wanted->bits[at] & ~commands->bits[at]) return false;
    }
    return true;
}

/* ---- Lineages -------------------------------------------------------------------------------- */

static void begin_lineage(const commands_t *kept)
{
    static unsigned lineages;
    truth.lineage = ++lineages;
    truth.acknowledged = *kept;
    truth.is_adding = false;
}

static bool has_majority(const flash_t *flash)
{
    int votes = 0;
    EACH_PLACE(id) {
        if (flash->voters >> id & 1) votes += truth.places[id].flash.lineage == flash->lineage ? 1 : -1;
    }
    return votes > 0;
}

/* Only a technician who has not erased the used boards gets here. */
static void look_for_used_majority(void)
{
    EACH_PLACE(id) {
        const flash_t *flash = &truth.places[id].flash;
        if (flash->is_used && flash->lineage && flash->lineage != truth.lineage && has_majority(flash)) {
            truth.limit = "a majority of used boards goes on as a second cluster";
        }
    }
}

void note_start(uint8_t id, quoring_t *node)
{
    flash_t *flash = &truth.places[id].flash;
    quoring_status_t status;
    quoring_status(node, &status);
    if (flash->is_rescuing && status.term > flash->term + TERMS_OF_A_RESCUE) {
        qrig_trace(rig, "board %u is rescued", id);
        if (equipment.has_witness) quoring_rig_fail("a machine with a witness is rescued.");
        counts.rescues++;
        counts.lossy_rescues += !has_all(&flash->applied, &truth.acknowledged);
        begin_lineage(&flash->applied);
        flash->lineage = truth.lineage;
        truth.is_adding = true;
    }
    if (flash->is_rescuing && status.last == 0) quoring_rig_fail("a rescue has erased the log.");
    flash->is_rescuing = false;
    if (status.last == 0) *flash = (flash_t){0};
    look_for_used_majority();
}

void note_cycle(uint8_t id, const commands_t *state)
{
    flash_t *flash = &truth.places[id].flash;
    const quoring_status_t *status = &rig->boards[id].status;
    for (size_t at = 0; at < sizeof state->bits; at++) flash->applied.bits[at] |= state->bits[at];
    if (status->last == 0) return;
    flash->voters = status->voters;
    if (flash->lineage == truth.lineage && status->tolerates_failure) truth.is_adding = false;
    if (!flash->lineage && !status->is_recovering) {
        unsigned of_leader = status->leader == QUORING_NO_NODE ? 0 : truth.places[status->leader].flash.lineage;
        flash->lineage = of_leader ? of_leader : truth.lineage;
        if (!flash->lineage) quoring_rig_fail("a cluster has begun without a commission.");
        qrig_trace(rig, "board %u has a log of lineage %u", id, flash->lineage);
    }
    /* A witness has no log, but it belongs to the first leader that counts on it. */
    flash_t *witness = &truth.places[WITNESS].flash;
    if (equipment.has_witness && !witness->lineage && status->role == QUORING_LEADER) witness->lineage = flash->lineage;
    if (flash->lineage != truth.lineage && either_drives()) quoring_rig_fail("a second cluster drives.");
}

void note_faults(void)
{
    EACH_BOARD(board, rig) {
        bool has_error = board->config.cluster && !runs_node(board);
        uint32_t faults = quoring_rig_faults(rig, board->id) & (QUORING_FAULT_POWER | QUORING_FAULT_PLUG | QUORING_FAULT_LOSS);
        uint64_t *since = &truth.places[board->id].sound_since;
        *since = has_error || faults ? NEVER : earlier(*since, rig->now);
    }
    look_for_used_majority();
    if (rig->trace) qrig_trace_faults(rig);
}

/* ---- Repairs --------------------------------------------------------------------------------- */

static void require_button(const board_t *board, uint8_t button, uint64_t within_us)
{
    const place_t *place = &truth.places[board->id];
    if (!(place->asked & button) || rig->now > place->asked_at + within_us) quoring_rig_fail("nobody has asked for this repair.");
}

static void require_no_other_log(const board_t *board, const char *failure)
{
    EACH_PLACE(id) {
        const flash_t *flash = &truth.places[id].flash;
        if (id != board->id && !is_witness(id) && flash->lineage && !flash->is_used) quoring_rig_fail(failure);
    }
}

static bool is_sound(uint8_t id)
{
    uint64_t since = truth.places[id].sound_since;
    return since != NEVER && rig->now >= since + HEARING_US;
}

void note_erase(board_t *board, bool is_done)
{
    qrig_trace(rig, "board %u erases", board->id);
    require_button(board, QUORING_ERASE, REPAIR_US);
    EACH_PLACE(id) {
        bool is_in_machine = id != board->id && !is_witness(id) && is_sound(id) && is_sound(board->id);
        if (is_in_machine && runs_node(board)) quoring_rig_fail("a board is erased beside others.");
    }
    /* After a power cut, the next start shows whether the log is gone. */
    if (is_done) truth.places[board->id].flash = (flash_t){0};
    counts.erases++;
    counts.cut_erases += !is_done;
}

void note_rescue(board_t *board, bool is_done)
{
    qrig_trace(rig, "board %u begins a rescue", board->id);
    require_button(board, QUORING_BEGIN, REPAIR_US);
    require_no_other_log(board, "a board is rescued, but another one has a log.");
    truth.places[board->id].flash.is_rescuing = true;
    truth.places[board->id].flash.term = board->status.term;
    counts.cut_rescues += !is_done;
}

void note_commission(board_t *board)
{
    qrig_trace(rig, "board %u begins a cluster", board->id);
    require_button(board, QUORING_BEGIN, FOUNDING_US);
    require_no_other_log(board, "a cluster begins, but a board has a log.");
    counts.commissions++;
    begin_lineage(&(commands_t){{0}});
    qrig_forget_history(rig, 0);
}

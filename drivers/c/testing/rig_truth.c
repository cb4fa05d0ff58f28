/* The ground truth that only the simulator knows: which boards could drive, and since when. */
#include "rig_oracle.h"

/* A board has caught up if it lacks at most so many commands. */
enum { COMMANDS_UNDER_WAY = 3 };

/* Both must have passed before a board that is still behind counts as caught up. */
enum { CATCHING_UP_US = 15 * SECOND, CATCHING_UP_TIMEOUTS = 30 };

/* EMI bursts are too short to justify a gap, and a lag takes nothing away from the first link. */
enum { HARMLESS = QUORING_FAULT_DRIFT | QUORING_FAULT_FIRMWARE | QUORING_FAULT_SPARKS | QUORING_FAULT_LAG };

/* These are harmless, too, while another link is whole. */
enum { OF_A_LINK = QUORING_FAULT_TRANSCEIVER | QUORING_FAULT_RECEIVER | QUORING_FAULT_LINK };

/* A board with these faults still counts for the majority. */
enum { OF_FITNESS = QUORING_FAULT_SENSOR | QUORING_FAULT_DEVICE };

static bool has_lasted(const truth_t *truth, uint64_t since, uint64_t us) { return since != NEVER && truth->rig->now - since >= us; }

static uint64_t since_when(const truth_t *truth, uint64_t since, bool is_so)
{
    return is_so ? earlier(since, truth->rig->now) : NEVER;
}

/* ---- Which faults justify a gap -------------------------------------------------------------- */

static bool is_whole(const truth_t *truth, const wire_t *wire)
{
    if (wire->fault || (wire->is_gateway && truth->has_lagged)) return false;
    EACH_BOARD(board, truth->rig) {
        bool is_first = wire->number == QUORING_FIRST_LINK;
        if (is_first ? board->error_percent || qrig_has_bad_receiver(board) : !qrig_has_second_link(board)) return false;
    }
    return true;
}

/* A controller drives only while it reaches all its devices, so no other link replaces theirs. */
static bool is_needed(const quoring_rig_t *rig, uint8_t link)
{
    for (uint8_t id = rig->config.nodes; rig->controller && id < rig->stations; id++) {
        if (rig->boards[id].bus == link) return true;
    }
    return false;
}

static bool has_spare_link(const truth_t *truth)
{
    const quoring_rig_t *rig = truth->rig;
    if (rig->links == 1 || rig->wires[0].fault == QUORING_LINK_SWAPPED || rig->wires[1].fault == QUORING_LINK_SWAPPED) return false;
    bool is_first_whole = is_whole(truth, &rig->wires[0]), is_second_whole = is_whole(truth, &rig->wires[1]);
    if ((!is_first_whole && is_needed(rig, 0)) || (!is_second_whole && is_needed(rig, 1))) return false;
    return is_first_whole || is_second_whole;
}

static uint32_t faults_of_machine(quoring_rig_t *rig)
{
    uint32_t faults = qrig_shared_faults(rig);
    /* The firmware's health checks may depend on any device. */
    for (uint8_t id = rig->config.nodes; id < rig->stations; id++) {
        if (qrig_own_faults(&rig->boards[id])) faults |= QUORING_FAULT_DEVICE;
    }
    return faults;
}

static void learn_harm(board_truth_t *own, const board_t *board, uint32_t harmful)
{
    uint32_t harm = (qrig_own_faults(board) & harmful) | (own->is_unfit ? QUORING_FAULT_SENSOR : 0);
    bool has_restarted = own->starts != board->starts;
    if (!runs_node(board)) harm |= QUORING_FAULT_POWER;
    own->new_harm = (harm | (has_restarted ? QUORING_FAULT_POWER : 0)) & ~own->harm;
    own->harm = harm;
    own->starts = board->starts;
    own->is_marginal |= (own->expected & harmful) != 0;
    if (!has_restarted) return;
    own->sound_since = NEVER;
    own->good_since = NEVER;
    own->may_lead_alone = false;
}

/* ---- Which boards are healthy ---------------------------------------------------------------- */

static bool has_caught_up(const truth_t *truth, const board_t *board)
{
    const quoring_rig_t *rig = truth->rig;
    uint64_t timeout = qrig_timeout(rig);
    if (has_lasted(truth, truth->boards[board->id].sound_since, later(CATCHING_UP_US, CATCHING_UP_TIMEOUTS * timeout))) return true;
    if (qrig_clock_at(board, rig->now) < timeout) return false;
    unsigned lacking = 0;
    for (uint64_t index = rig->last_command; index > board->status.applied && lacking <= COMMANDS_UNDER_WAY; index--) {
        lacking += rig->history[index].command.bytes != NULL;
    }
    return board->witness || lacking <= COMMANDS_UNDER_WAY;
}

static void learn_health(truth_t *truth, const board_t *board)
{
    board_truth_t *own = &truth->boards[board->id];
    uint32_t harm = own->harm | truth->shared_harm;
    bool is_sound = (harm & ~(uint32_t)OF_FITNESS) == 0;
    own->sound_since = since_when(truth, own->sound_since, is_sound);
    own->good_since = since_when(truth, own->good_since, is_sound && (own->good_since != NEVER || has_caught_up(truth, board)));
    own->fit_since = since_when(truth, own->fit_since, !qrig_is_witness(board) && !(harm & OF_FITNESS) && !own->is_marginal);
}

static bool are_all_nodes_good(const truth_t *truth, uint64_t us)
{
    EACH_BOARD(board, truth->rig) {
        if (!qrig_is_witness(board) && !has_lasted(truth, truth->boards[board->id].good_since, us)) return false;
    }
    return true;
}

/* A node that was away needs some time beside the other one, until the witness has left. */
static void learn_who_may_lead_alone(truth_t *truth)
{
    bool are_all_back = are_all_nodes_good(truth, 2 * SETTLING_TIMEOUTS * qrig_timeout(truth->rig));
    EACH_BOARD(board, truth->rig) {
        board_truth_t *own = &truth->boards[board->id];
        own->may_lead_alone = own->sound_since != NEVER && (own->may_lead_alone || are_all_back || holds_lease(board));
    }
}

void qrig_learn_truth(truth_t *truth)
{
    quoring_rig_t *rig = truth->rig;
    truth->has_lagged |= rig->now < rig->lag_end;
    uint32_t harmful = ~(uint32_t)(HARMLESS | (has_spare_link(truth) ? OF_A_LINK : 0));
    uint32_t shared_harm = (faults_of_machine(rig) & harmful) | (truth->are_all_unfit ? QUORING_FAULT_SENSOR : 0);
    truth->new_shared_harm = shared_harm & ~truth->shared_harm;
    truth->shared_harm = shared_harm;
    EACH_BOARD(board, rig) {
        truth->has_witness |= qrig_is_witness(board);
        learn_harm(&truth->boards[board->id], board, harmful);
        learn_health(truth, board);
    }
    if (truth->has_witness) learn_who_may_lead_alone(truth);
}

void qrig_begin_truth(truth_t *truth, quoring_rig_t *rig)
{
    *truth = (truth_t){.rig = rig};
    EACH_BOARD(board, rig) truth->boards[board->id].starts = board->starts;
    qrig_learn_truth(truth);
}

bool qrig_could_drive(const truth_t *truth, const board_t *only, uint64_t us)
{
    unsigned good_boards = 0;
    bool has_driver = false;
    bool may_all_lead = !truth->has_witness || are_all_nodes_good(truth, us);
    EACH_BOARD(board, truth->rig) {
        const board_truth_t *own = &truth->boards[board->id];
        if (!has_lasted(truth, own->good_since, us)) continue;
        good_boards++;
        if (only && board != only) continue;
        has_driver |= (may_all_lead || own->may_lead_alone) && has_lasted(truth, own->fit_since, us);
    }
    return has_driver && 2 * good_boards > truth->rig->config.nodes;
}

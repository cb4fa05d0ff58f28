/* The end of a test: the cluster must recover, and a restart must not repeat old commands. */
#include "rig.h"

enum { LONGEST_TIMER_US = 30 * SECOND, RECOVERY_TIMEOUTS = 200, QUIET_TIMEOUTS = 5 };

board_t *qrig_leader(quoring_rig_t *rig)
{
    EACH_BOARD(board, rig) {
        if (qrig_status(board).role == QUORING_LEADER) return board;
    }
    return NULL;
}

static bool is_member(const board_t *board, board_t *leader)
{
    quoring_status_t status = qrig_status(leader);
    return !board->witness && (status.voters | status.learners) >> board->id & 1;
}

board_t *qrig_unhealthy_board(quoring_rig_t *rig)
{
    board_t *leader = qrig_leader(rig);
    EACH_BOARD(board, rig) {
        if (!leader || !runs_node(board) || board->is_unplugged || board->is_hung || board->error_percent) return board;
        if (qrig_has_bad_receiver(board)) return board;
        quoring_status_t status = qrig_status(board);
        if (is_member(board, leader) && (status.is_recovering || status.leader != leader->id)) return board;
    }
    return NULL;
}

/* Returns NULL, or what a board lacks for a recovery with all entries up to `index`. */
static const char *find_lack(quoring_rig_t *rig, uint64_t index, board_t **lacking)
{
    *lacking = qrig_unhealthy_board(rig);
    if (*lacking) return "has no leader or still recovers. Check that the timeouts suit link and flash";
    board_t *leader = qrig_leader(rig);
    *lacking = leader;
    if (qrig_status(leader).last < index) return "leads, but a finished command is gone. Too many logs were erased";
    if (leader->config.lease_drift_ppm && !quoring_may_drive(leader->node, qrig_read_clock(leader))) {
        if (qrig_has_controller(leader)) return "leads without the output lease";
        return "leads without the output lease. Check the calls of quoring_fit_until()";
    }
    EACH_BOARD(board, rig) {
        *lacking = board;
        if (is_member(board, leader) && qrig_status(board).applied < index) return "stays behind";
    }
    return NULL;
}

static bool recover(quoring_rig_t *rig)
{
    uint64_t index = rig->last_command;
    uint64_t end = rig->now + RECOVERY_TIMEOUTS * qrig_timeout(rig);
    while (qrig_advance(rig, qrig_timeout(rig))) {
        board_t *board;
        const char *lack = find_lack(rig, index, &board);
        if (!lack) return true;
        if (rig->now < end) continue;
        char text[256] = "";
        qrig_enter(board);
        if (qrig_has_controller(board) && !board->witness) rig->controller->waits_for(text, sizeof text);
        else quoring_waits_for(board->node, text, sizeof text);
        qrig_fail(rig, "the cluster does not recover after the faults: board %u %s.%s%s", board->id, lack,
                  text[0] ? " It says: " : "", text);
    }
    return false;
}

/* Returns whether the output goes off permanently. A pause of the lease is shorter than this
 * wait. */
static bool await_output_off(quoring_rig_t *rig)
{
    uint64_t begin = rig->now;
    while (qrig_advance(rig, qrig_timeout(rig)) && rig->last_drive <= begin + LONGEST_TIMER_US) {
        if (rig->now >= later(rig->last_drive, begin) + QUIET_TIMEOUTS * qrig_timeout(rig)) return true;
    }
    return false;
}

/* Returns a checksum of the state of board 0. */
static uint32_t state_sum(const quoring_rig_t *rig)
{
    const bytes_t *state = &rig->boards[0].seen_state;
    return quoring_crc32c(0, state->bytes, state->size);
}

static void check_restart(quoring_rig_t *rig)
{
    bool was_off = await_output_off(rig);
    if (rig->failure[0]) return;
    uint64_t restart = rig->now;
    uint32_t sum = state_sum(rig);
    EACH_BOARD(board, rig) qrig_power_on(board);
    if (!recover(rig) || !qrig_advance(rig, qrig_timeout(rig))) return;
    /* A new command or a cluster timer would be a good reason to drive. */
    if (!was_off || rig->last_drive <= restart || state_sum(rig) != sum) return;
    qrig_fail(rig, "the output was off, and a restart has switched it on with the same state. Probably a timer is "
              "started in `apply`, or when the state changes: both happen again after each start. Use "
              "quoring_add_time() and quoring_local_deadline().");
}

const char *quoring_rig_finish(quoring_rig_t *rig)
{
    if (quoring_rig_verdict(rig).failure) return rig->failure;
    qrig_set_faults(rig, 0);
    rig->sparks_end = rig->sensor_end = rig->lag_end = 0;
    EACH_WIRE(wire, rig) quoring_rig_link(rig, wire->number, QUORING_NO_NODE, QUORING_LINK_WORKS);
    EACH_STATION(station, rig) {
        quoring_rig_plug(rig, station->id, true);
        quoring_rig_hang(rig, station->id, false);
        quoring_rig_transceiver(rig, station->id, 0);
        station->receiver_end = station->sensor_end = 0;
        if (!station->is_on) qrig_power_on(station);
    }
    rig->next_operation = NEVER;
    if (recover(rig)) check_restart(rig);
    rig->next_operation = rig->now;
    qrig_check_strays(rig);
    if (!rig->last_command) qrig_fail(rig, "no command was applied, so nothing was tested. Submit some in `operate`.");
    return rig->failure[0] ? rig->failure : NULL;
}

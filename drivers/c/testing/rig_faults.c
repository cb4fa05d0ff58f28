/* The random faults. They stay clear of the known limits, so each failure is the firmware's. */
#include "rig.h"

enum { KINDS = 6, CHECKS_BEFORE_BLANK = 3 };

static uint64_t end_of_fault(quoring_rig_t *rig) { return rig->now + 1 + qrig_random(rig, 4 * qrig_timeout(rig)); }

void qrig_cut_power(board_t *board)
{
    qrig_power_off(board);
    board->power_back = end_of_fault(board->rig);
}

/* What the test itself has switched off or unplugged stays so. */
static void end_faults(quoring_rig_t *rig, uint32_t kinds)
{
    if (kinds & QUORING_FAULT_LOSS) rig->loss_end = 0;
    if (kinds & QUORING_FAULT_BLANK) rig->checks_to_blank = 0;
    EACH_BOARD(board, rig) {
        if (kinds & QUORING_FAULT_DRIFT) qrig_set_drift(board, 0);
        if (kinds & QUORING_FAULT_PLUG && board->plug_back != NEVER) board->plug_back = rig->now;
        if (kinds & QUORING_FAULT_POWER) {
            if (board->power_back != NEVER) board->power_back = rig->now;
            board->chip.writes_to_cut = 0;
            board->cuts_next_erase = false;
        }
    }
}

void qrig_set_faults(quoring_rig_t *rig, uint32_t faults)
{
    rig->faults = faults & QUORING_FAULT_ALL;
    end_faults(rig, ~faults);
}

/* The leader is chosen more often, because its faults matter most. */
static board_t *choose_board(quoring_rig_t *rig)
{
    board_t *leader = qrig_leader(rig);
    return leader && qrig_random(rig, 3) == 0 ? leader : &rig->boards[qrig_random(rig, rig->config.nodes)];
}

static void fail_power(board_t *board)
{
    switch (qrig_random(board->rig, 4)) {
    case 0: qrig_cut_power(board); break;
    case 1: board->chip.writes_to_cut = 1 + qrig_random(board->rig, 8); break;
    case 2: board->cuts_next_erase = true; break;
    default:
        EACH_BOARD(each, board->rig) {
            if (each->memory) qrig_cut_power(each);
        }
    }
}

/* Once all boards have had the new firmware, they may use its fields, and none may go back. So
 * board 0 keeps the old one while the others go forth and back, and its update is final. */
static void change_firmware(quoring_rig_t *rig)
{
    board_t *next = NULL;
    EACH_BOARD(board, rig) {
        if (board->firmware == QUORING_OLD_FIRMWARE) next = board;
    }
    board_t *any = &rig->boards[qrig_random(rig, rig->config.nodes)];
    bool may_go_back = rig->boards[0].firmware == QUORING_OLD_FIRMWARE && any->firmware == QUORING_NEW_FIRMWARE;
    if (may_go_back && qrig_random(rig, 2)) next = any;
    if (!next || !next->memory) return;
    next->firmware = next->firmware == QUORING_OLD_FIRMWARE ? QUORING_NEW_FIRMWARE : QUORING_OLD_FIRMWARE;
    qrig_power_on(next);
}

/* A log may be lost only while the others have all entries, and no vote of a witness depends on it.
 * So all faults pause until the cluster has been healthy for some election timeouts. */
static void approach_blank_board(quoring_rig_t *rig)
{
    if (qrig_unhealthy_board(rig) || !qrig_status(qrig_leader(rig)).tolerates_failure) {
        rig->checks_to_blank = 0;
    } else if (--rig->checks_to_blank == 0) {
        quoring_rig_replace(rig, choose_board(rig)->id);
    }
    rig->next_fault = rig->now + qrig_timeout(rig);
}

static void begin_fault(quoring_rig_t *rig)
{
    uint32_t kind = 0;
    while (!(kind & rig->faults)) kind = 1u << qrig_random(rig, KINDS);
    board_t *board = choose_board(rig);
    rig->next_fault = end_of_fault(rig);
    if (!board->memory) return;
    switch (kind) {
    case QUORING_FAULT_POWER: fail_power(board); break;
    case QUORING_FAULT_PLUG:
        if (!board->is_unplugged) board->plug_back = end_of_fault(rig);
        board->is_unplugged = true;
        break;
    case QUORING_FAULT_LOSS: rig->loss_end = end_of_fault(rig); break;
    case QUORING_FAULT_BLANK:
        end_faults(rig, QUORING_FAULT_POWER | QUORING_FAULT_PLUG | QUORING_FAULT_LOSS);
        rig->checks_to_blank = CHECKS_BEFORE_BLANK;
        break;
    case QUORING_FAULT_DRIFT: qrig_set_drift(board, board->drift_ppm ? 0 : board->config.lease_drift_ppm); break;
    default: change_firmware(rig);
    }
}

uint64_t qrig_run_faults(quoring_rig_t *rig)
{
    if (rig->faults && rig->next_fault <= rig->now) {
        if (rig->checks_to_blank) approach_blank_board(rig);
        else begin_fault(rig);
    }
    uint64_t next = rig->faults ? rig->next_fault : NEVER;
    EACH_BOARD(board, rig) {
        if (board->power_back <= rig->now) qrig_power_on(board);
        if (board->plug_back <= rig->now) quoring_rig_plug(rig, board->id, true);
        next = earlier(next, earlier(board->power_back, board->plug_back));
    }
    return next;
}

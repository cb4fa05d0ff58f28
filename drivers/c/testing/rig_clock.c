/* The clock of a board. It starts at 0 with each start, and may run fast. */
#include "rig.h"

enum { MILLION = 1000000, MAX_READS_PER_TURN = 1000000 };

/* A blocking call returns at once, and its board is ahead of simulator time until it would have
 * ended. */
uint64_t qrig_board_time(const board_t *board) { return later(board->rig->now, board->busy_end); }

void qrig_block(board_t *board, uint64_t us)
{
    if (us) board->busy_end = qrig_board_time(board) + us;
}

void qrig_stall(board_t *board, uint64_t us) { board->stall_end = board->busy_end = qrig_board_time(board) + us; }

uint64_t qrig_clock_at(const board_t *board, uint64_t time)
{
    uint64_t passed = time - board->base_time;
    return board->base_clock + passed + passed * board->drift_ppm / MILLION;
}

/* Returns the first time at which the clock shows this value or more, which must be near. */
uint64_t qrig_time_at(const board_t *board, uint64_t clock)
{
    uint64_t shown = later(clock, board->base_clock) - board->base_clock;
    if (!board->drift_ppm) return board->base_time + shown; /* a division is slow */
    return board->base_time + shown - shown * board->drift_ppm / (MILLION + board->drift_ppm);
}

void qrig_set_drift(board_t *board, uint32_t ppm)
{
    /* A busy board has already seen a later value. */
    if (board->busy_end > board->rig->now) return;
    board->base_clock = qrig_clock_at(board, board->rig->now);
    board->base_time = board->rig->now;
    board->drift_ppm = ppm;
}

uint64_t qrig_read_clock(void *context)
{
    board_t *board = context;
    if (board->is_applying) {
        qrig_fail(board->rig, "`apply` or `on_deadline` reads the clock of board %u. They run at another time on each "
                  "board, and again after a start. For time stamps and timers, see quoring_time.h.", board->id);
    }
    if (++board->clock_reads > MAX_READS_PER_TURN) {
        qrig_fail(board->rig, "board %u waits in a loop, but virtual time passes only between callbacks. Return, and "
                  "look again in the next `step`.", board->id);
        qrig_exit(board->rig->failure);
    }
    return qrig_clock_at(board, qrig_board_time(board));
}

void quoring_rig_spend(uint64_t us)
{
    board_t *board = qrig_entered();
    if (board) qrig_stall(board, earlier(us, UINT32_MAX));
}

uint64_t quoring_rig_now_us(void) { return qrig_entered() ? qrig_read_clock(qrig_entered()) : 0; }

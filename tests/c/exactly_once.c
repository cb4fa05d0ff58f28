/* A board is cut off while its command is on the way. Meanwhile its session expires, a snapshot
 * replaces the entries that it has missed, or both. */
#include "world.h"

/* What happens while the board is away. */
enum { EXPIRY = 1, SNAPSHOT = 2 };

/* A command needs less than this to be applied everywhere. */
enum { ROUND_TRIPS_US = 1000, STEP_US = 100 };

typedef struct {
    int result;
    bool has_taken_effect;
} outcome_t;

/* Each start opens a session, which ends the one that was used the longest time ago. */
static void expire_all_sessions(board_t *restarted)
{
    int starts;
    for (starts = 0; starts < 10; starts++) {
        EXPECT(power_on(restarted), QUORING_OK);
        run_commands(restarted, 1);
    }
}

/* Lets the others go on without a board, and connects it again. */
static void be_away(board_t *away, int events)
{
    board_t *other = other_than(away);
    uint64_t last = status_of(away).last;
    away->is_cut_off = true;
    run(5 * SECOND);
    if (events & EXPIRY) expire_all_sessions(other);
    if (events & SNAPSHOT) {
        /* These are more than the log holds. */
        run_commands(other, 400);
        CHECK(status_of(await_leader()).snapshot > last + 1);
    }
    away->is_cut_off = false;
}

/* Checks that no command was applied twice or out of order, and that the board can go on. */
static void check_next_command(board_t *board)
{
    state_t state;
    run_commands(board, 1);
    state = agreed_state();
    CHECK(state.misordered == 0);
    CHECK(state.last[board->config.id] == board->commands);
}

/* Cuts a board off `delay_us` after it has submitted a command. */
static outcome_t interrupt_command(bool is_leader, unsigned delay_us, int events)
{
    board_t *leader = new_cluster(delay_us);
    board_t *board = is_leader ? leader : other_than(leader);
    quoring_request_t request;
    outcome_t outcome;
    run_commands(board, 1);
    request = submit(board);
    run(delay_us);
    be_away(board, events);
    outcome.result = await_result(board, request);
    outcome.has_taken_effect = agreed_state().last[board->config.id] == board->commands;
    check_next_command(board);
    return outcome;
}

static void a_command_is_done_once_after_an_expiry_or_a_snapshot(void)
{
    int is_leader, events;
    unsigned delay;
    for (is_leader = 0; is_leader < 2; is_leader++) {
        for (events = EXPIRY; events <= SNAPSHOT; events++) {
            for (delay = 0; delay < ROUND_TRIPS_US; delay += STEP_US) {
                outcome_t outcome = interrupt_command(is_leader, delay, events);
                EXPECT(outcome.result, QUORING_OK);
                CHECK(outcome.has_taken_effect);
            }
        }
    }
}

/* Nothing tells the board whether the snapshot contains its command. */
static void a_command_is_not_sent_again_after_an_expiry_and_a_snapshot_together(void)
{
    bool was_hidden_in_snapshot = false;
    int is_leader;
    unsigned delay;
    for (is_leader = 0; is_leader < 2; is_leader++) {
        for (delay = 0; delay < ROUND_TRIPS_US; delay += STEP_US) {
            outcome_t outcome = interrupt_command(is_leader, delay, EXPIRY | SNAPSHOT);
            if (outcome.result == QUORING_OK) {
                CHECK(outcome.has_taken_effect);
            } else {
                EXPECT(outcome.result, QUORING_E_UNKNOWN);
                was_hidden_in_snapshot |= outcome.has_taken_effect;
            }
        }
    }
    CHECK(was_hidden_in_snapshot);
}

static void a_snapshot_before_a_command_leaves_no_doubt_about_it(void)
{
    board_t *follower = other_than(new_cluster(1));
    run_commands(follower, 1);
    be_away(follower, EXPIRY | SNAPSHOT);
    agreed_state();
    check_next_command(follower);
}

int main(void)
{
    a_command_is_done_once_after_an_expiry_or_a_snapshot();
    a_command_is_not_sent_again_after_an_expiry_and_a_snapshot_together();
    a_snapshot_before_a_command_leaves_no_doubt_about_it();
    return 0;
}

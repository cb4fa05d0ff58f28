/* The output moves to another node: in a planned handover, and when the active node is
 * unhealthy. */
#include "world.h"

enum { NODES = 3, ALL = 7, TIMEOUT = SECOND };

/* When the timer of each board switches its output off, by the clock of that board. */
static uint64_t timers[NODES];
static board_t *active;

/* Runs a control loop on each board, whose checks pass on those in `fit`. Returns for how long
 * nobody has driven. */
static uint64_t control(uint64_t us, unsigned fit)
{
    uint64_t gap_us = 0;
    for (uint64_t end = world.now + us; world.now < end; run(MS)) {
        active = NULL;
        for (int id = 0; id < NODES; id++) {
            board_t *board = &world.boards[id];
            if (fit >> id & 1) EXPECT(quoring_fit_until(board->node, clock_of(board) + 30 * MS), QUORING_OK);
            board->next_poll = world.now;
            if (quoring_drive_end(board->node) > timers[id]) timers[id] = quoring_drive_end(board->node);
            if (clock_of(board) >= timers[id]) continue;
            CHECK(active == NULL);
            active = board;
        }
        if (active == NULL) gap_us += MS;
    }
    return gap_us;
}

static board_t *new_active_node(void)
{
    new_world(1, NODES);
    for (int id = 0; id < NODES; id++) timers[id] = 0;
    CONFIGURE(lease_drift_ppm, 200);
    CONFIGURE(election_timeout_us, TIMEOUT);
    power_on_all();
    await_leader();
    control(3 * TIMEOUT, ALL);
    CHECK(active != NULL);
    return active;
}

static void a_planned_handover_leaves_a_hole_of_a_few_round_trips(void)
{
    board_t *first = new_active_node();
    quoring_request_t request = quoring_transfer(first->node, QUORING_NO_NODE);
    CHECK(control(2 * TIMEOUT, ALL) < TIMEOUT / 10);
    CHECK(active != first);
    EXPECT(await_result(first, request), QUORING_OK);
    CHECK(status_of(first).lease_drops == 0);
}

static void a_handover_at_once_does_not_wait_for_a_planned_one(void)
{
    board_t *first = new_active_node();
    EXPECT(quoring_fit_until(first->node, UINT64_MAX), QUORING_OK);
    CHECK(quoring_transfer(first->node, QUORING_NO_NODE) > 0);
    control(MS, 0);
    CHECK(quoring_transfer_at_once(first->node, QUORING_NO_NODE) > 0);
    control(TIMEOUT / 10, ALL);
    CHECK(status_of(first).role == QUORING_FOLLOWER);
    control(2 * TIMEOUT, ALL);
    CHECK(active != NULL);
}

static void the_only_fit_board_takes_over(void)
{
    for (int step = 1; step < NODES; step++) {
        board_t *first = new_active_node();
        int fit = (first->config.id + step) % NODES;
        CHECK(control(2 * TIMEOUT, 1u << fit) < TIMEOUT / 2);
        CHECK(active == &world.boards[fit]);
        CHECK(status_of(first).lease_drops == 1);
    }
}

static void a_preferred_board_gets_the_output_until_the_preference_ends(void)
{
    board_t *first = new_active_node(), *preferred = other_than(first);
    for (int id = 0; id < NODES; id++) EXPECT(quoring_prefer_leader(world.boards[id].node, preferred->config.id), QUORING_OK);
    CHECK(control(4 * TIMEOUT, ALL) <= 5 * MS);
    CHECK(active == preferred);
    CHECK(quoring_transfer(preferred->node, first->config.id) > 0);
    control(6 * TIMEOUT, ALL);
    CHECK(active == preferred);

    EXPECT(quoring_prefer_leader(first->node, QUORING_NO_NODE), QUORING_OK);
    CHECK(quoring_transfer(preferred->node, first->config.id) > 0);
    control(6 * TIMEOUT, ALL);
    CHECK(active == first);
    EXPECT(quoring_prefer_leader(first->node, 32), QUORING_E_ARGUMENT);
}

static void unfit_boards_commit_but_do_not_drive(void)
{
    board_t *first = new_active_node();
    control(2 * TIMEOUT, 0);
    CHECK(active == NULL);
    run_commands(other_than(first), 10);
}

static void an_application_that_keeps_up_meets_its_timeout(void)
{
    board_t *first = new_active_node();
    EXPECT(quoring_set_application_timeout(first->node, TIMEOUT / 2), QUORING_OK);
    CHECK(submit(first) > 0);
    CHECK(control(3 * TIMEOUT, ALL) == 0);
}

int main(void)
{
    a_planned_handover_leaves_a_hole_of_a_few_round_trips();
    a_handover_at_once_does_not_wait_for_a_planned_one();
    the_only_fit_board_takes_over();
    a_preferred_board_gets_the_output_until_the_preference_ends();
    unfit_boards_commit_but_do_not_drive();
    an_application_that_keeps_up_meets_its_timeout();
    return 0;
}

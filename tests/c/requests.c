/* The life of a request, from its submission until its result is taken or forgotten. */
#include "world.h"

/* The number of requests that may wait by default. */
enum { REQUESTS = 4 };

/* The confirmation for the first read is older than the command. */
static void a_read_does_not_share_a_confirmation_that_began_before_it(void)
{
    board_t *leader = new_cluster(1);
    board_t *follower = other_than(leader);
    quoring_request_t early, late;
    run_commands(follower, 1);
    early = quoring_read(follower->node);
    follower->next_poll = 0;
    run(100);
    /* The response waits in its inbox. */
    follower->next_poll = UINT64_MAX;
    run(10 * MS);
    follower->is_cut_off = true;
    run_commands(leader, 1);
    late = quoring_read(follower->node);
    EXPECT(await_result(follower, early), QUORING_OK);
    EXPECT(await_result(follower, late), QUORING_BUSY);
    follower->is_cut_off = false;
    EXPECT(await_result(follower, late), QUORING_OK);
    CHECK(follower->state.applied == 2);
}

static void a_read_does_not_end_a_command(void)
{
    board_t *follower = other_than(new_cluster(2));
    quoring_request_t read = quoring_read(follower->node);
    quoring_request_t first = submit(follower);
    quoring_request_t second = submit(follower);
    EXPECT(await_result(follower, read), QUORING_OK);
    EXPECT(await_result(follower, first), QUORING_OK);
    EXPECT(await_result(follower, second), QUORING_OK);
    CHECK(follower->state.last[follower->config.id] == 2);
}

static void a_forgotten_request_has_no_result(void)
{
    board_t *leader = new_cluster(3);
    quoring_request_t request = submit(leader);
    EXPECT(quoring_forget(leader->node, request), QUORING_OK);
    EXPECT(quoring_result(leader->node, request, NULL, NULL), QUORING_E_REQUEST);
}

static void a_request_that_is_forgotten_after_its_end_frees_its_place(void)
{
    board_t *leader = new_cluster(4);
    int i;
    for (i = 0; i < 2 * REQUESTS; i++) {
        quoring_request_t request = submit(leader);
        run(100 * MS);
        EXPECT(quoring_forget(leader->node, request), QUORING_OK);
    }
    run_commands(leader, 1);
}

static void forgetting_a_refused_request_returns_its_error(void)
{
    board_t *leader = new_cluster(5);
    int i;
    for (i = 0; i < REQUESTS; i++) CHECK(submit(leader) > 0);
    EXPECT(quoring_forget(leader->node, submit(leader)), QUORING_E_FULL);
}

static void a_request_that_is_not_done_has_an_empty_response(void)
{
    board_t *leader = new_cluster(6);
    uint8_t response[QUORING_RESPONSE_LIMIT];
    size_t size = sizeof response;
    EXPECT(quoring_result(leader->node, submit(leader), response, &size), QUORING_BUSY);
    CHECK(size == 0);
}

/* No message arrives, so the node itself must ask to be polled when its flash may be ready. */
static void a_command_waits_for_an_erase_but_not_for_a_timeout(void)
{
    /* An erase takes 20 ms, and a snapshot may need one too. */
    enum { LONGEST_US = 50 * MS };
    board_t *board;
    int i;
    new_world(7, 1);
    power_on_all();
    board = await_leader();
    for (i = 0; i < 500; i++) {
        uint64_t submitted = world.now;
        run_commands(board, 1);
        CHECK(world.now - submitted < LONGEST_US);
    }
}

static quoring_request_t submit_within(board_t *board, uint32_t us)
{
    uint32_t command[2] = {board->config.id, ++board->commands};
    board->next_poll = 0;
    return quoring_submit_within(board->node, command, sizeof command, us);
}

static void a_command_on_an_unplugged_board_expires(uint64_t seed)
{
    board_t *leader = new_cluster(seed);
    board_t *board = seed % 2 ? leader : other_than(leader);
    EXPECT(await_result(board, submit_within(board, SECOND)), QUORING_OK);
    board->is_cut_off = true;
    EXPECT(await_result(board, submit_within(board, SECOND)), QUORING_E_EXPIRED);
    EXPECT(quoring_forget(board->node, submit_within(board, SECOND)), QUORING_OK);
    run(60 * SECOND);
    board->is_cut_off = false;
    run(10 * SECOND);
    CHECK(agreed_state().applied == 1);
}

static void only_a_command_that_has_not_left_is_taken_back(void)
{
    board_t *leader = new_cluster(8);
    quoring_request_t sent, waiting;
    run_commands(leader, 1);
    sent = submit(leader);
    waiting = submit(leader);
    quoring_poll(leader->node);
    EXPECT(quoring_cancel(leader->node, sent), QUORING_E_UNKNOWN);
    EXPECT(quoring_cancel(leader->node, waiting), QUORING_OK);
    EXPECT(quoring_cancel(leader->node, waiting), QUORING_E_REQUEST);
    EXPECT(quoring_cancel(leader->node, QUORING_E_FULL), QUORING_E_FULL);
    EXPECT(await_result(leader, sent), QUORING_OK);
    CHECK(agreed_state().applied == 2);
}

int main(void)
{
    a_read_does_not_share_a_confirmation_that_began_before_it();
    a_read_does_not_end_a_command();
    a_forgotten_request_has_no_result();
    a_request_that_is_forgotten_after_its_end_frees_its_place();
    forgetting_a_refused_request_returns_its_error();
    a_request_that_is_not_done_has_an_empty_response();
    a_command_waits_for_an_erase_but_not_for_a_timeout();
    for (uint64_t seed = 1; seed <= 10; seed++) a_command_on_an_unplugged_board_expires(seed);
    only_a_command_that_has_not_left_is_taken_back();
    return 0;
}

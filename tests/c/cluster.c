/* Clusters in virtual time: requests, faults of boards, and the output lease. */
#include <string.h>

#include "world.h"

static board_t *const boards = world.boards;

static void commands_of_each_node_have_responses(void)
{
    uint8_t response[QUORING_RESPONSE_LIMIT];
    uint32_t id, applied;
    size_t size;
    new_cluster(1);
    for (id = 0; id < 3; id++) {
        quoring_request_t request = submit(&boards[id]);
        EXPECT(quoring_result(boards[id].node, request, response, &size), QUORING_BUSY);
        run(100 * MS);
        EXPECT(quoring_result(boards[id].node, request, response, &size), QUORING_OK);
        memcpy(&applied, response, 4);
        CHECK(size == 4 && applied == id + 1);
        EXPECT(quoring_result(boards[id].node, request, response, &size), QUORING_E_REQUEST);
    }
    CHECK(agreed_state().applied == 3);
}

/* Two appends and two responses: the commit index travels with the next command. */
static void a_command_of_the_leader_takes_four_messages(void)
{
    board_t *leader = new_cluster(2);
    run_commands(leader, 1);
    world.messages = 0;
    run_commands(leader, 40);
    CHECK(world.messages <= 4 * 40 + 8);
}

static void forgotten_commands_take_effect_in_order(void)
{
    int i;
    new_world(3, 3);
    power_on_all();
    for (i = 0; i < 4; i++) EXPECT(quoring_forget(boards[1].node, submit(&boards[1])), QUORING_OK);
    EXPECT(await_result(&boards[1], submit(&boards[1])), QUORING_E_FULL);
    run(10 * SECOND);
    for (i = 0; i < 4; i++) CHECK(submit(&boards[1]) > 0);
    run(SECOND);
    CHECK(boards[2].state.applied == 8 && boards[2].state.misordered == 0);
}

static void the_largest_command_fits_from_each_node(void)
{
    static const uint8_t command[MESSAGE_BYTES];
    uint16_t largest;
    int has_key, id;
    for (largest = 128; largest <= MESSAGE_BYTES; largest += 48) {
        for (has_key = 0; has_key < 2; has_key++) {
            size_t limit;
            new_world(largest, 3);
            CONFIGURE(frame, largest);
            CONFIGURE(key, has_key ? KEY : NULL);
            power_on_all();
            limit = quoring_command_limit(&boards[0].config);
            CHECK(limit == largest - (has_key ? 96u : 80u));
            for (id = 0; id < 3; id++) {
                EXPECT(quoring_submit(boards[id].node, command, limit + 1), QUORING_E_TOO_LARGE);
                EXPECT(await_result(&boards[id], quoring_submit(boards[id].node, command, limit)), QUORING_OK);
                EXPECT(await_result(&boards[id], quoring_submit(boards[id].node, NULL, 0)), QUORING_OK);
            }
            CHECK(agreed_state().applied == 6 && world.largest_message > largest - 16u);
        }
    }
}

static void a_read_waits_for_a_majority_and_sees_all_commands(void)
{
    board_t *leader = new_cluster(4), *follower = other_than(leader);
    quoring_request_t first, second;
    follower->is_cut_off = true;
    run_commands(leader, 5);
    first = quoring_read(follower->node);
    EXPECT(await_result(follower, first), QUORING_BUSY);
    second = quoring_read(follower->node);
    follower->is_cut_off = false;
    EXPECT(await_result(follower, first), QUORING_OK);
    CHECK(follower->state.applied == 5);
    EXPECT(await_result(follower, second), QUORING_OK);
}

/* Each start opens a session, which ends the one that was used the longest time ago. */
static void a_command_takes_effect_after_its_session_has_expired(void)
{
    board_t *leader = new_cluster(5), *follower = other_than(leader);
    int i;
    run_commands(leader, 1);
    for (i = 0; i < 10; i++) {
        EXPECT(power_on(follower), QUORING_OK);
        run_commands(follower, 1);
    }
    run_commands(leader, 1);
    CHECK(agreed_state().applied == 12);
}

/* All starts of such a board look alike. */
static void a_blank_board_without_random_numbers_sends_commands(void)
{
    board_t *leader = new_cluster(6), *follower = other_than(leader);
    int i;
    follower->config.chip_id_size = 0;
    for (i = 0; i < 30; i++) {
        power_off(follower);
        blank(follower);
        EXPECT(power_on(follower), QUORING_OK);
        run_commands(follower, 10);
    }
    CHECK(agreed_state().applied == 300 && await_leader() == leader && status_of(follower).snapshot > 0);
}

static void a_slow_shared_line_serves_both_followers(void)
{
    board_t *leader;
    int i;
    new_world(7, 3);
    CONFIGURE(parallel, 2);
    world.us_per_byte = 87; /* 115200 baud */
    power_on_all();
    leader = await_leader();
    for (i = 0; i < 5000; i++) {
        quoring_forget(leader->node, submit(leader));
        run(MS);
    }
    CHECK(leader->state.applied > 100);
    for (i = 0; i < 3; i++) CHECK(boards[i].state.applied + 10 > leader->state.applied);
}

static void leadership_is_transferred(void)
{
    board_t *leader = new_cluster(8), *follower = other_than(leader);
    run_commands(leader, 1);
    EXPECT(await_result(follower, quoring_transfer(follower->node, QUORING_NO_NODE)), QUORING_E_NOT_LEADER);
    EXPECT(await_result(leader, quoring_transfer(leader->node, follower->config.id)), QUORING_OK);
    run(100 * MS);
    CHECK(await_leader() == follower && status_of(leader).leader == follower->config.id);
    EXPECT(await_result(follower, quoring_transfer(follower->node, 7)), QUORING_E_TRY_AGAIN);
}

static void a_command_with_a_token_takes_no_effect_in_a_later_term(void)
{
    board_t *leader;
    uint32_t token;
    new_world(8, 3);
    CONFIGURE(lease_drift_ppm, 200);
    power_on_all();
    leader = await_leader();
    run(3 * SECOND);
    token = quoring_drive_token(leader->node, clock_of(leader));
    EXPECT(quoring_propose_in_term(leader->node, 0, "x", 1), QUORING_E_NOT_LEADER);
    EXPECT(quoring_propose_in_term(other_than(leader)->node, token, "x", 1), QUORING_E_NOT_LEADER);
    EXPECT(quoring_propose_in_term(leader->node, token, NULL, 1), QUORING_E_ARGUMENT);
    EXPECT(quoring_propose_in_term(leader->node, token, "x", SIZE_MAX), QUORING_E_TOO_LARGE);
    EXPECT(quoring_propose_in_term(leader->node, token, "x", 1), QUORING_OK);
    run(SECOND);
    CHECK(leader->state.applied == 1);

    leader->is_cut_off = true;
    EXPECT(quoring_propose_in_term(leader->node, token, "y", 1), QUORING_OK);
    run(5 * SECOND);
    leader->is_cut_off = false;
    run(5 * SECOND);
    EXPECT(quoring_propose_in_term(await_leader()->node, token, "z", 1), QUORING_E_NOT_LEADER);
    CHECK(agreed_state().applied == 1);
}

static void a_hint_shortens_the_election(void)
{
    board_t *leader = new_cluster(9), *one = other_than(leader), *two = other_than(one);
    uint64_t failure;
    run(2 * SECOND);
    power_off(leader);
    failure = world.now;
    EXPECT(quoring_suspect_leader(one->node), QUORING_OK);
    EXPECT(quoring_suspect_leader(two->node), QUORING_OK);
    one->next_poll = two->next_poll = 0;
    await_leader();
    CHECK(world.now - failure < 500 * MS);
}

static void a_spare_replaces_a_voter(void)
{
    board_t *leader, *removed;
    uint32_t voters;
    new_world(10, 4);
    CONFIGURE(first_voters, 7);
    power_on_all();
    leader = await_leader();
    run_commands(leader, 3);
    run(5 * SECOND);
    EXPECT(await_result(&boards[3], quoring_read(boards[3].node)), QUORING_E_NOT_MEMBER);
    EXPECT(await_result(&boards[3], quoring_set_members(boards[3].node, 15, 0)), QUORING_E_NOT_MEMBER);
    removed = &boards[(leader->config.id + 1) % 3];
    voters = 15u & ~(1u << removed->config.id);
    EXPECT(await_result(removed, quoring_set_members(removed->node, voters, 0)), QUORING_E_NOT_LEADER);
    EXPECT(await_result(leader, quoring_set_members(leader->node, 0, 0)), QUORING_E_REFUSED);
    EXPECT(await_result(leader, quoring_set_members(leader->node, 31, 0)), QUORING_E_REFUSED);
    EXPECT(await_result(leader, quoring_set_members(leader->node, 7, 8)), QUORING_OK);
    CHECK(status_of(leader).learners == 8);
    EXPECT(await_result(leader, quoring_set_members(leader->node, voters, 0)), QUORING_OK);
    run(5 * SECOND);
    EXPECT(await_result(removed, quoring_read(removed->node)), QUORING_E_NOT_MEMBER);
    power_off(removed);
    run_commands(&boards[3], 1);
    CHECK(agreed_state().applied == 4 && status_of(&boards[3]).voters == voters);
}

static void the_last_node_continues_after_the_loss_of_the_others(void)
{
    static QUORING_MEMORY(memory, 3, 256, 8, 4);
    uint32_t tag;
    int id;
    run_commands(new_cluster(11), 5);
    agreed_state();
    tag = quoring_log_tag(boards[2].node);
    for (id = 0; id < 3; id++) power_off(&boards[id]);
    blank(&boards[0]);
    blank(&boards[1]);
    EXPECT(quoring_continue_log(memory, sizeof memory, &boards[0].config, 1, 0), QUORING_E_NO_LOG);
    EXPECT(quoring_continue_log(memory, sizeof memory, &boards[2].config, 7, tag), QUORING_E_REFUSED);
    EXPECT(quoring_continue_log(memory, sizeof memory, &boards[2].config, 12, tag), QUORING_E_REFUSED);
    EXPECT(quoring_continue_log(memory, sizeof memory, &boards[2].config, 4, tag), QUORING_OK);
    power_on_all();
    run_commands(&boards[2], 1);
    EXPECT(await_result(&boards[2], quoring_set_members(boards[2].node, 7, 0)), QUORING_OK);
    CHECK(agreed_state().applied == 6);
}

static void a_repair_changes_only_the_log_that_it_names(void)
{
    static QUORING_MEMORY(memory, 3, 256, 8, 4);
    uint32_t tag;
    int id;
    run_commands(new_cluster(11), 5);
    agreed_state();
    tag = quoring_log_tag(boards[2].node);
    for (id = 0; id < 2; id++) {
        uint32_t own = quoring_log_tag(boards[id].node);
        power_off(&boards[id]);
        EXPECT(quoring_continue_log(memory, sizeof memory, &boards[id].config, 4, tag), QUORING_E_OTHER_LOG);
        EXPECT(quoring_format_log(memory, sizeof memory, &boards[id].config, 0), QUORING_E_OTHER_LOG);
        EXPECT(quoring_format_log(memory, sizeof memory, &boards[id].config, own), QUORING_OK);
    }
    power_off(&boards[2]);
    for (id = 0; id < 2; id++) {
        EXPECT(quoring_continue_log(memory, sizeof memory, &boards[2].config, 4, tag), QUORING_OK);
    }
    power_on_all();
    run_commands(&boards[2], 1);
    EXPECT(await_result(&boards[2], quoring_set_members(boards[2].node, 7, 0)), QUORING_OK);
    CHECK(agreed_state().applied == 6);
}

static uint32_t counter(board_t *board, const char *name)
{
    quoring_counter_t found;
    uint32_t number = 0;
    do EXPECT(quoring_counter(board->node, number++, &found), QUORING_OK);
    while (strcmp(found.name, name) != 0);
    return found.count;
}

static void a_wrong_key_is_named(void)
{
    static const uint8_t other[16] = {9, 9, 1};
    char text[256];
    new_world(12, 3);
    CONFIGURE(key, KEY);
    boards[2].config.key = other;
    power_on_all();
    run(10 * SECOND);
    EXPECT(quoring_waits_for(boards[0].node, text, sizeof text), QUORING_OK);
    CHECK(strstr(text, "node 2") && strstr(text, "key") && status_of(&boards[0]).unanswered == 4);
    CHECK(counter(&boards[0], "key_unknown_key") > 0 && counter(&boards[0], "damaged") == 0);
    EXPECT(quoring_waits_for(boards[0].node, text, 4), QUORING_OK);
    CHECK(strcmp(text, "doe") == 0);
}

static void status_peers_and_events_tell_of_a_failure(void)
{
    board_t *leader = new_cluster(13), *follower = other_than(leader);
    quoring_event_t event;
    quoring_peer_t peer;
    char text[256];
    bool has_won = false;
    run_commands(leader, 1);
    run(SECOND);
    while (quoring_event(leader->node, &event) == QUORING_OK) {
        has_won |= event.type == QUORING_EVENT_LEADER && event.number == status_of(leader).term;
    }
    CHECK(has_won && strcmp(quoring_event_text(QUORING_EVENT_LEADER), "leader") == 0);
    EXPECT(quoring_waits_for(leader->node, text, sizeof text), QUORING_OK);
    CHECK(text[0] == 0 && status_of(leader).tolerates_failure);
    power_off(follower);
    run(3 * SECOND);
    EXPECT(quoring_peer(leader->node, follower->config.id, &peer), QUORING_OK);
    CHECK(peer.silence_us >= 3 * SECOND && peer.matched == status_of(leader).committed);
    CHECK(!status_of(leader).tolerates_failure);
    EXPECT(quoring_peer(leader->node, leader->config.id, &peer), QUORING_E_ARGUMENT);
}

/* Runs the other boards for longer than an election, at a random moment within a call. */
static void hold_up(board_t *board)
{
    if (random_below(40) > 0) return;
    board->hook = NULL;
    run_except(100 * MS + random_below(400 * MS), board);
}

/* The script may ask for only a part of the seeds. */
#ifndef CLUSTER_PERCENT
#define CLUSTER_PERCENT 100
#endif
#define SHARE_OF(count) ((count) * CLUSTER_PERCENT / 100)

/* `run` checks after each poll that at most one board may drive. */
static void one_board_drives_while_another_is_held_up_in_a_call(void)
{
    uint64_t seed;
    unsigned failovers = 0;
    for (seed = 0; seed < SHARE_OF(200); seed++) {
        board_t *leader, *next;
        uint32_t token;
        new_world(seed, 3);
        CONFIGURE(election_timeout_us, 200 * MS);
        CONFIGURE(lease_drift_ppm, 200);
        power_on_all();
        leader = await_leader();
        run_commands(leader, 2);
        run(100 * MS);
        token = quoring_drive_token(leader->node, clock_of(leader));
        CHECK(token > 0 && quoring_drive_end(leader->node) > clock_of(leader));
        CHECK(!quoring_may_drive(leader->node, quoring_drive_end(leader->node)));
        for (leader->hook = hold_up; leader->hook; run(MS)) quoring_forget(leader->node, submit(leader));
        run(SECOND);
        next = await_leader();
        CHECK(quoring_drive_token(next->node, clock_of(next)) >= token + (next != leader));
        failovers += next != leader;
    }
    CHECK(failovers > SHARE_OF(50));
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    board_t *board = context;
    if (size > 7) size = 7;
    if (size > sizeof board->state - offset) size = sizeof board->state - offset;
    memcpy(bytes, (uint8_t *)&board->state + offset, size);
    return size;
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    board_t *board = context;
    CHECK(size > 0 ? offset + size <= sizeof board->state : offset == sizeof board->state);
    memcpy((uint8_t *)&board->state + offset, bytes, size);
    return 0;
}

/* Chooses a kind of medium, of link and of application. */
static void configure_at_random(void)
{
    uint32_t medium = random_below(5), word = 1u << random_below(6), kind = random_below(16);
    int id;
    CONFIGURE(flash.word_size, word);
    CONFIGURE(flash.overwrites, medium < 2);
    CONFIGURE(flash.writes_in_order, medium % 2 == 0);
    CONFIGURE(flash.erases_to_zero, medium == 4);
    CONFIGURE(flash.reads_back, kind & 1 ? 0 : QUORING_NO_READ_BACK);
    CONFIGURE(key, kind & 2 ? KEY : NULL);
    CONFIGURE(frames_in_flight, kind & 4 ? 1 : 0);
    CONFIGURE(app.save, kind & 8 ? save : NULL);
    CONFIGURE(app.restore, kind & 8 ? restore : NULL);
    CONFIGURE(election_timeout_us, 300 * MS);
    CONFIGURE(lease_drift_ppm, 200);
    CONFIGURE(snapshot_after, 40);
    for (id = 0; id < 3; id++) {
        if (kind & 8) boards[id].config.app.state = NULL;
        blank(&boards[id]);
    }
    world.loss_percent = random_below(6);
    world.us_per_byte = random_below(2) * 10;
}

/* Power cuts within writes and erases, split networks, a blank board, and bad links together. */
static void no_done_command_is_lost_or_repeated(void)
{
    uint64_t seed;
    unsigned long done = 0;
    for (seed = 0; seed < SHARE_OF(150); seed++) {
        quoring_request_t requests[3] = {0};
        uint32_t last_done[3] = {0};
        state_t state;
        int round, id;
        new_world(seed, 3);
        configure_at_random();
        power_on_all();
        await_leader();
        for (round = 0; round < 2000; round++) {
            board_t *board = &boards[id = (int)random_below(3)];
            int result = requests[id] ? quoring_result(board->node, requests[id], NULL, NULL) : QUORING_E_UNKNOWN;
            uint32_t fault = random_below(300);
            if (result == QUORING_OK) last_done[id] = board->commands, done++;
            if (result < 0 && !board->chip.has_failed) EXPECT(result, QUORING_E_UNKNOWN);
            if (!board->chip.has_failed) EXPECT(status_of(board).halt, QUORING_OK);
            if (result != QUORING_BUSY) requests[id] = submit(board);
            if (fault == 0) board->chip.writes_to_cut = 1 + random_below(5);
            if (fault == 1) board->is_cut_off = true;
            if (fault > 280 && !board->chip.has_failed) board->is_cut_off = false;
            if (fault == 2 || board->chip.has_failed || round == 1000) {
                power_off(board);
                if (round == 1000) blank(board);
                EXPECT(power_on(board), QUORING_OK);
                requests[id] = 0;
            }
            run(random_below(10 * MS));
        }
        for (id = 0; id < 3; id++) EXPECT(power_on(&boards[id]), QUORING_OK);
        state = agreed_state();
        CHECK(state.misordered == 0);
        for (id = 0; id < 3; id++) CHECK(state.last[id] >= last_done[id]);
    }
    CHECK(done > SHARE_OF(20000));
}

int main(void)
{
    commands_of_each_node_have_responses();
    a_command_of_the_leader_takes_four_messages();
    forgotten_commands_take_effect_in_order();
    the_largest_command_fits_from_each_node();
    a_read_waits_for_a_majority_and_sees_all_commands();
    a_command_takes_effect_after_its_session_has_expired();
    a_blank_board_without_random_numbers_sends_commands();
    a_slow_shared_line_serves_both_followers();
    leadership_is_transferred();
    a_command_with_a_token_takes_no_effect_in_a_later_term();
    a_hint_shortens_the_election();
    a_spare_replaces_a_voter();
    the_last_node_continues_after_the_loss_of_the_others();
    a_repair_changes_only_the_log_that_it_names();
    a_wrong_key_is_named();
    status_peers_and_events_tell_of_a_failure();
    one_board_drives_while_another_is_held_up_in_a_call();
    no_done_command_is_lost_or_repeated();
    return 0;
}

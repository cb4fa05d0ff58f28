/* Boards that are replaced: their generations and events. */
#include <string.h>

#include "world.h"

static void restart(board_t *board)
{
    EXPECT(power_on(board), QUORING_OK);
    run(5 * SECOND);
    await_leader();
}

static void replace(board_t *board)
{
    power_off(board);
    blank(board);
    restart(board);
}

/* Runs until a board reports such an event. */
static quoring_event_t await_event(board_t *board, uint8_t type)
{
    uint64_t end = world.now + 60 * SECOND;
    quoring_event_t event;
    for (;; run(MS)) {
        while (quoring_event(board->node, &event) == QUORING_OK) {
            if (event.type == type) return event;
        }
        CHECK(world.now < end);
    }
}

static void each_replacement_advances_the_generation_of_its_id(void)
{
    board_t *first = new_cluster(1), *second = other_than(first);
    run_commands(first, 3);
    CHECK(!status_of(first).uses_generations && status_of(second).generation == 0);

    replace(second);
    CHECK(status_of(first).uses_generations && status_of(first).generation == 0);
    CHECK(status_of(second).generation == 1);

    replace(first);
    CHECK(status_of(first).generation == 1 && agreed_state().applied == 3);
}

static void events_tell_of_the_new_board_and_of_the_old_one(void)
{
    static board_t old;
    board_t *leader = new_cluster(2), *board = other_than(leader);
    quoring_event_t event;
    quoring_peer_t peer;
    char text[256];
    run_commands(leader, 3);
    power_off(board);
    old = *board;
    replace(board);
    event = await_event(leader, QUORING_EVENT_NEW_GENERATION);
    CHECK(event.node == board->config.id && event.number == 1);
    EXPECT(quoring_peer(leader->node, board->config.id, &peer), QUORING_OK);
    CHECK(peer.generation == 1);

    /* The next leader does not know what the new board has acknowledged. */
    power_off(board);
    restart(leader);
    *board = old;
    EXPECT(power_on(board), QUORING_OK);
    await_event(board, QUORING_EVENT_REPLACED);
    EXPECT(quoring_waits_for(board->node, text, sizeof text), QUORING_OK);
    CHECK(status_of(board).is_recovering && strstr(text, "recover"));
    await_event(board, QUORING_EVENT_RECOVERED);
    CHECK(status_of(board).generation == 2 && agreed_state().applied == 3);
}

int main(void)
{
    each_replacement_advances_the_generation_of_its_id();
    events_tell_of_the_new_board_and_of_the_old_one();
    return 0;
}

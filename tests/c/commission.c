/* Commissioning: an operator confirms the first start. */
#include "world.h"

enum { NODES = 3 };

static void start_blank(board_t *board)
{
    power_off(board);
    blank(board);
    board->config.without_commissioning = false;
    EXPECT(power_on(board), QUORING_OK);
}

static void all_wait_for_node_0(void)
{
    char text[256];
    run(30 * SECOND);
    for (int id = 0; id < NODES; id++) {
        EXPECT(quoring_waits_for(world.boards[id].node, text, sizeof text), QUORING_OK);
        SAYS(text, "commission node 0");
        CHECK(status_of(&world.boards[id]).last == 0);
    }
}

int main(void)
{
    board_t *first = &world.boards[0];
    EXPECT(quoring_commission(NULL), QUORING_E_ARGUMENT);

    /* An early call is not remembered, and only one node takes the call. */
    new_world(1, NODES);
    for (int id = 0; id < NODES; id++) start_blank(&world.boards[id]);
    EXPECT(quoring_commission(first->node), QUORING_E_NOT_WAITING);
    all_wait_for_node_0();
    EXPECT(quoring_commission(world.boards[1].node), QUORING_E_NOT_WAITING);
    EXPECT(quoring_commission(first->node), QUORING_OK);
    first->next_poll = 0;
    run_commands(await_leader(), 3);
    EXPECT(quoring_commission(first->node), QUORING_E_NOT_WAITING);

    /* A spare needs no call. */
    start_blank(first);
    run(5 * SECOND);
    await_leader();
    CHECK(agreed_state().applied == 3);

    /* After the loss of all logs, no empty cluster begins. */
    for (int id = 0; id < NODES; id++) start_blank(&world.boards[id]);
    all_wait_for_node_0();
    return 0;
}

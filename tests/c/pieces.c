/* States of many sizes in snapshots: as one piece of memory, and in pieces that callbacks copy. */
#include <string.h>

#include "world.h"

enum { LARGEST = 1500, SNAPSHOT_AFTER = 20 };

/* In place of the size of a piece: the library copies the state itself. */
enum { WHOLE = 0 };

/* Around the pieces in which the library copies, and around a message. */
static const size_t SIZES[] = {1, 63, 64, 65, 127, 128, 129, 255, 256, 257, LARGEST};
static const size_t PIECES[] = {WHOLE, 1, 7, 63, LARGEST};

typedef struct {
    uint8_t bytes[LARGEST];
    size_t size;
    size_t piece;      /* the most that `save` copies at a time */
    size_t restored;   /* bytes since the last restore began */
    unsigned restores; /* that were completed */
    bool refuses_end;  /* of a snapshot */
} table_t;

static table_t tables[3];

/* Each command changes all bytes. */
static size_t apply(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    table_t *table = context;
    uint32_t change = quoring_crc32c(0, command, size);
    size_t i;
    (void)response;
    for (i = 0; i < table->size; i++) table->bytes[i] += (uint8_t)(change ^ i % 251);
    return 0;
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    table_t *table = context;
    CHECK(offset <= table->size);
    if (size > table->piece) size = table->piece;
    if (size > table->size - offset) size = table->size - offset;
    memcpy(bytes, table->bytes + offset, size);
    return size;
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    table_t *table = context;
    CHECK(offset == 0 || offset == table->restored);
    CHECK(offset + size <= table->size);
    memcpy(table->bytes + offset, bytes, size);
    table->restored = offset + size;
    if (size > 0) return 0;
    CHECK(offset == table->size);
    table->restores++;
    return table->refuses_end ? -1 : 0;
}

static table_t *table_of(const board_t *board) { return &tables[board->config.id]; }

static void restart(board_t *board)
{
    memset(table_of(board)->bytes, 0, LARGEST);
    EXPECT(power_on(board), QUORING_OK);
}

static void configure_tables(size_t size, size_t piece)
{
    int id;
    new_world(size, 3);
    CONFIGURE(snapshot_after, SNAPSHOT_AFTER);
    memset(tables, 0, sizeof tables);
    for (id = 0; id < 3; id++) {
        quoring_app_t *app = &world.boards[id].config.app;
        tables[id].size = size;
        tables[id].piece = piece;
        app->context = &tables[id];
        app->apply = apply;
        app->state = piece == WHOLE ? tables[id].bytes : NULL;
        app->state_size = piece == WHOLE ? size : 0;
        app->save = piece == WHOLE ? NULL : save;
        app->restore = piece == WHOLE ? NULL : restore;
    }
}

/* Starts a cluster in which each board has a snapshot and entries after it. Returns the leader. */
static board_t *new_tables(size_t size, size_t piece)
{
    int id;
    configure_tables(size, piece);
    power_on_all();
    run_commands(await_leader(), SNAPSHOT_AFTER + 5);
    run(SECOND);
    for (id = 0; id < 3; id++) CHECK(status_of(&world.boards[id]).snapshot > 0);
    return await_leader();
}

static void check_restored(board_t *board, const board_t *leader)
{
    EXPECT(await_result(board, quoring_read(board->node)), QUORING_OK);
    CHECK(memcmp(table_of(board)->bytes, table_of(leader)->bytes, LARGEST) == 0);
    CHECK(table_of(board)->piece == WHOLE || table_of(board)->restores > 0);
}

static void a_state_is_restored_whole_after_a_restart(size_t size, size_t piece)
{
    board_t *leader = new_tables(size, piece);
    restart(other_than(leader));
    check_restored(other_than(leader), leader);
}

static void a_follower_gets_the_whole_state(size_t size, size_t piece)
{
    board_t *leader = new_tables(size, piece);
    board_t *follower = other_than(leader);
    follower->is_cut_off = true;
    /* These are more than the log holds. */
    run_commands(leader, 300);
    follower->is_cut_off = false;
    check_restored(follower, leader);
}

static void an_application_that_refuses_the_end_of_a_snapshot_stops_its_node(void)
{
    board_t *follower = other_than(new_tables(100, 7));
    table_of(follower)->refuses_end = true;
    restart(follower);
    run(SECOND);
    EXPECT(status_of(follower).halt, QUORING_E_RESTORE);
}

static void a_state_whose_last_pieces_do_not_fit_is_told_until_one_is_saved(void)
{
    char text[256];
    board_t *leader;
    configure_tables(LARGEST, 63);
    CONFIGURE(flash.page_size, 1024);
    power_on_all();
    leader = await_leader();
    run_commands(leader, SNAPSHOT_AFTER + 5);
    run(SECOND);
    CHECK(status_of(leader).snapshot == 0);
    CHECK(!status_of(leader).tolerates_failure);
    EXPECT(quoring_waits_for(leader->node, text, sizeof text), QUORING_OK);
    CHECK(strstr(text, "make the state smaller") != NULL);

    table_of(leader)->size = 100;
    run_commands(leader, SNAPSHOT_AFTER);
    run(SECOND);
    CHECK(status_of(leader).tolerates_failure);
    EXPECT(quoring_waits_for(leader->node, text, sizeof text), QUORING_OK);
    CHECK(text[0] == 0);
}

/* The world checks each poll. */
static void a_poll_blocks_for_one_erase_at_most(void)
{
    int id;
    configure_tables(LARGEST, WHOLE);
    CONFIGURE(flash.page_size, 1024);
    CONFIGURE(flash.snapshot_pages, 3);
    for (id = 0; id < 3; id++) world.boards[id].erase_blocks = true;
    power_on_all();
    run_commands(await_leader(), 300);
    CHECK(status_of(await_leader()).snapshot > 0);
}

/* A program looks at the state when a request is done. */
static void no_request_is_done_while_the_state_is_half_restored(void)
{
    board_t *leader = new_tables(LARGEST, 7);
    board_t *follower = other_than(leader);
    const table_t *table = table_of(follower);
    quoring_request_t request = quoring_read(follower->node);
    bool was_half_restored = false;
    follower->next_poll = 0;
    run(SECOND);
    follower->is_cut_off = true;
    run_commands(leader, 300);
    follower->is_cut_off = false;
    while (table->restores == 0) {
        if (table->restored > 0) {
            EXPECT(quoring_result(follower->node, request, NULL, NULL), QUORING_BUSY);
            was_half_restored = true;
        }
        run(1);
    }
    CHECK(was_half_restored);
    EXPECT(await_result(follower, request), QUORING_OK);
}

int main(void)
{
    size_t size, piece;
    for (size = 0; size < sizeof SIZES / sizeof *SIZES; size++) {
        for (piece = 0; piece < sizeof PIECES / sizeof *PIECES; piece++) {
            a_state_is_restored_whole_after_a_restart(SIZES[size], PIECES[piece]);
            a_follower_gets_the_whole_state(SIZES[size], PIECES[piece]);
        }
    }
    an_application_that_refuses_the_end_of_a_snapshot_stops_its_node();
    a_state_whose_last_pieces_do_not_fit_is_told_until_one_is_saved();
    a_poll_blocks_for_one_erase_at_most();
    no_request_is_done_while_the_state_is_half_restored();
    return 0;
}

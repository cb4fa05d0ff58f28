/* Clocks that stand still or wrap around. */
#include <string.h>

#include "world.h"

/* What the clock shows of an erase. */
static uint64_t shown_us;
static unsigned erases[BOARDS];

static int blocking_erase(void *context, uint32_t offset)
{
    board_t *board = context;
    memset(board->flash + offset, 0xFF, board->config.flash.page_size);
    memset(board->is_written + offset, 0, board->config.flash.page_size);
    world.now += shown_us;
    erases[board->config.id]++;
    return 0;
}

static bool drives(const board_t *board) { return quoring_may_drive(board->node, clock_of(board)); }

static board_t *new_active_node(void)
{
    board_t *leader;
    new_world(1, 3);
    CONFIGURE(lease_drift_ppm, 200);
    CONFIGURE(snapshot_after, 50);
    CONFIGURE(flash.erase, blocking_erase);
    power_on_all();
    leader = await_leader();
    run(5 * SECOND);
    CHECK(drives(leader));
    return leader;
}

static bool reports_its_clock(board_t *board)
{
    quoring_event_t event;
    bool reports = false;
    while (quoring_event(board->node, &event) == QUORING_OK) reports |= event.type == QUORING_EVENT_CLOCK_STOOD;
    return reports;
}

/* Sends commands until log and snapshots have reused their pages, and checks each of the erases. */
static void expect_doubt_at_each_erase(board_t *leader, bool doubts)
{
    unsigned *count = &erases[leader->config.id], checked = 0;
    reports_its_clock(leader);
    while (checked < 30) {
        unsigned before = *count;
        quoring_forget(leader->node, submit(leader));
        run_except(5 * MS, leader);
        while (quoring_poll(leader->node) <= clock_of(leader)) {}
        bool has_erased = *count > before;
        CHECK(reports_its_clock(leader) == (doubts && has_erased));
        CHECK(drives(leader) == !(doubts && has_erased));
        CHECK(world.now < 100 * SECOND);
        checked += has_erased;
    }
}

static void a_board_whose_tick_stands_during_an_erase_does_not_drive_until_it_is_confirmed(void)
{
    shown_us = MS;
    expect_doubt_at_each_erase(new_active_node(), true);
}

static void an_erase_may_take_no_time_unless_the_product_knows_better(void)
{
    board_t *leader;
    shown_us = 0;
    leader = new_active_node();
    expect_doubt_at_each_erase(leader, false);
    EXPECT(quoring_set_shortest_erase(leader->node, 20 * MS), QUORING_OK);
    expect_doubt_at_each_erase(leader, true);
}

static void a_board_that_is_not_polled_after_a_wrap_does_not_drive_and_says_why(void)
{
    board_t *leader = new_active_node();
    run(65 * SECOND); /* 16 bits of milliseconds */
    leader->clock_offset = -(int64_t)world.now;
    CHECK(!drives(leader));
    EXPECT(status_of(leader).halt, QUORING_E_CLOCK);
    CHECK(quoring_drive_end(leader->node) == 0);
}

static void a_look_at_a_board_before_the_end_of_its_last_poll_does_not_stop_it(void)
{
    board_t *leader = new_active_node();
    leader->clock_offset -= 4 * SECOND;
    EXPECT(status_of(leader).halt, QUORING_OK);
}

static int erase_first_page(void *board) { return blocking_erase(board, 0); }

static void the_check_of_a_port_finds_a_clock_that_stands(void)
{
    board_t *board = &world.boards[0];
    new_world(1, 3);
    shown_us = 22 * MS;
    EXPECT(quoring_check_clock(&board->config, 11 * MS, erase_first_page, board), QUORING_OK);
    shown_us = 10 * MS;
    EXPECT(quoring_check_clock(&board->config, 11 * MS, erase_first_page, board), QUORING_E_CLOCK_STOOD);
    EXPECT(quoring_check_clock(&board->config, 11 * MS, NULL, board), QUORING_E_ARGUMENT);
}

int main(void)
{
    a_board_whose_tick_stands_during_an_erase_does_not_drive_until_it_is_confirmed();
    an_erase_may_take_no_time_unless_the_product_knows_better();
    a_board_that_is_not_polled_after_a_wrap_does_not_drive_and_says_why();
    a_look_at_a_board_before_the_end_of_its_last_poll_does_not_stop_it();
    the_check_of_a_port_finds_a_clock_that_stands();
    return 0;
}

/* A valve that closes two seconds after the last command. */
#include "quoring_time.h"
#include "reports.h"

enum { OPEN_US = 2 * SECOND };

/* The fields of the state that the valve uses. Its times fit into 32 bits. */
#define OPEN_UNTIL(board) (((board_t *)(board))->state.added)
#define CLOSED_AT(board) (((board_t *)(board))->state.hash)

static size_t open_valve(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    const quoring_entry_t *entry = quoring_entry(((board_t *)context)->node);
    (void)command, (void)size, (void)response;
    CHECK(entry->index > 0);
    if (entry->time_us > 0) OPEN_UNTIL(context) = (uint32_t)entry->time_us + OPEN_US;
    return 0;
}

static uint64_t deadline(void *context) { return OPEN_UNTIL(context); }

static void keep_deadline(void *context, uint64_t time_us)
{
    CHECK(time_us >= OPEN_UNTIL(context));
    CHECK(time_us == quoring_entry(((board_t *)context)->node)->time_us);
}

static void close_valve(void *context, uint64_t time_us)
{
    keep_deadline(context, time_us);
    OPEN_UNTIL(context) = 0;
    CLOSED_AT(context) = (uint32_t)time_us;
}

static const quoring_time_t TIME = {.option.size = sizeof TIME, .deadline = deadline, .on_deadline = close_valve, .local_deadline = deadline};

/* Starts three boards, of which `count` have the addition, and opens the valve. */
static board_t *start(const quoring_time_t *time, int count)
{
    new_world(1, 3);
    CONFIGURE(app.apply, open_valve);
    for (int id = 0; id < count; id++) EXPECT(quoring_add_time(&world.boards[id].config, time), QUORING_OK);
    power_on_all();
    board_t *leader = await_leader();
    run(SECOND);
    run_commands(leader, 1);
    return leader;
}

static void the_deadline_comes_at_the_same_entry_on_all_nodes(void)
{
    board_t *leader = start(&TIME, 3);
    run(OPEN_US - 100 * MS);
    CHECK(CLOSED_AT(leader) == 0);
    run(200 * MS);
    CHECK(CLOSED_AT(leader) > 0);
    CHECK(quoring_local_deadline(leader->node) == 0);
    agreed_state();
}

static void the_local_deadline_is_never_late_and_needs_no_majority(void)
{
    start(&TIME, 3);
    uint64_t latest = world.now + OPEN_US;
    run(200 * MS);
    for (int id = 0; id < 3; id++) world.boards[id].is_cut_off = true;
    run(5 * SECOND);
    for (board_t *board = world.boards; board < world.boards + 3; board++) {
        uint64_t end = quoring_local_deadline(board->node) - (uint64_t)board->clock_offset;
        CHECK(end <= latest);
        CHECK(end >= latest - 300 * MS);
    }
}

static void an_old_command_opens_nothing_after_a_start(void)
{
    board_t *board = start(&TIME, 3);
    power_on_all();
    for (int millis = 0; millis < 8000; millis++) {
        run(MS);
        for (int id = 0; id < 3; id++) CHECK(quoring_local_deadline(world.boards[id].node) == 0);
    }
    CHECK(CLOSED_AT(board) > 0);
}

static void the_time_begins_with_the_last_update_and_then_refuses_the_old_firmware(void)
{
    board_t *last = &world.boards[2];
    start(&TIME, 2);
    CHECK(agreed_state().added == 0);
    const quoring_config_t old = last->config;
    EXPECT(quoring_add_time(&last->config, &TIME), QUORING_OK);
    EXPECT(power_on(last), QUORING_OK);
    run(5 * SECOND);
    run_commands(last, 1);
    CHECK(OPEN_UNTIL(last) > 0);
    last->config = old;
    EXPECT(power_on(last), QUORING_OK);
    EXPECT(status_of(last).halt, QUORING_E_FIRMWARE);
}

static void a_deadline_that_stays_is_named(void)
{
    quoring_time_t time = TIME;
    time.on_deadline = keep_deadline;
    board_t *leader = start(&time, 3);
    run(OPEN_US + 50 * MS);
    CHECK(strstr(sentence_of(leader), "`on_deadline` must remove"));
}

static void a_program_can_do_without_the_local_deadline(void)
{
    quoring_time_t time = TIME;
    time.without_local_deadline = true;
    time.local_deadline = NULL;
    board_t *leader = start(&time, 3);
    CHECK(quoring_local_deadline(leader->node) == 0);
    run(OPEN_US + 100 * MS);
    CHECK(CLOSED_AT(leader) > 0);
}

static size_t begin_dose(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    (void)command, (void)size, (void)response;
    OPEN_UNTIL(context) = (uint32_t)quoring_entry(((board_t *)context)->node)->time_us + 60 * SECOND;
    return 0;
}

/* Returns whether the standby that has not restarted takes over. */
static bool takes_over_with_its_timer(uint64_t seed, const quoring_time_t *time)
{
    new_world(seed, 3);
    CONFIGURE(app.apply, begin_dose);
    CONFIGURE(lease_drift_ppm, 200);
    for (int id = 0; id < 3; id++) EXPECT(quoring_add_time(&world.boards[id].config, time), QUORING_OK);
    power_on_all();
    board_t *leader = await_leader(), *restarted = other_than(leader), *standby = other_than(restarted);
    run(SECOND);
    run_commands(leader, 1);
    EXPECT(power_on(restarted), QUORING_OK);
    run(seed * 100 * MS);
    power_off(leader);
    run(5 * SECOND);
    return quoring_may_drive(standby->node, clock_of(standby)) &&
           (!time->local_deadline || quoring_local_deadline(standby->node) > clock_of(standby));
}

static void a_restarted_standby_comes_last_if_the_program_uses_the_local_deadline(void)
{
    const quoring_time_t unused = {{sizeof unused}, deadline, close_valve, true, NULL};
    int without_use = 0;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        CHECK(takes_over_with_its_timer(seed, &TIME));
        without_use += takes_over_with_its_timer(seed, &unused);
    }
    CHECK(without_use < 30);
}

/* A second deadline, which comes a second before that of the valve. */
static uint64_t horn_or_valve(void *context) { return OPEN_UNTIL(context) && !CLOSED_AT(context) ? OPEN_UNTIL(context) - SECOND : OPEN_UNTIL(context); }

static void end_horn_or_valve(void *context, uint64_t time_us)
{
    if (CLOSED_AT(context)) OPEN_UNTIL(context) = 0;
    CLOSED_AT(context) = (uint32_t)time_us;
}

static void the_end_of_another_deadline_opens_nothing_after_a_start(void)
{
    const quoring_time_t time = {{sizeof time}, horn_or_valve, end_horn_or_valve, false, deadline};
    board_t *board = start(&time, 3);
    CHECK(quoring_local_deadline(board->node) > clock_of(board) + SECOND);
    power_on_all();
    for (int millis = 0; millis < 8000; millis++) {
        run(MS);
        for (int id = 0; id < 3; id++) CHECK(quoring_local_deadline(world.boards[id].node) == 0);
    }
    CHECK(CLOSED_AT(board) > 0 && OPEN_UNTIL(board) == 0);
}

static void wrong_calls_are_refused(void)
{
    quoring_time_t time = TIME;
    time.on_deadline = NULL;
    new_world(1, 3);
    EXPECT(quoring_add_time(&world.boards[0].config, &time), QUORING_E_CALLBACK);
    EXPECT(power_on(&world.boards[0]), QUORING_E_ADDITION);
    time = TIME;
    time.without_local_deadline = true;
    EXPECT(quoring_add_time(&world.boards[0].config, &time), QUORING_E_CALLBACK);
    time = (quoring_time_t){.option.size = sizeof time, .deadline = deadline, .on_deadline = close_valve};
    EXPECT(quoring_add_time(&world.boards[0].config, &time), QUORING_E_CALLBACK);
    EXPECT(quoring_add_time(NULL, &TIME), QUORING_E_ARGUMENT);
    CHECK(quoring_entry(NULL)->time_us == 0);
    CHECK(quoring_local_deadline(NULL) == 0);
}

int main(void)
{
    the_deadline_comes_at_the_same_entry_on_all_nodes();
    the_local_deadline_is_never_late_and_needs_no_majority();
    an_old_command_opens_nothing_after_a_start();
    the_time_begins_with_the_last_update_and_then_refuses_the_old_firmware();
    a_deadline_that_stays_is_named();
    the_end_of_another_deadline_opens_nothing_after_a_start();
    a_program_can_do_without_the_local_deadline();
    a_restarted_standby_comes_last_if_the_program_uses_the_local_deadline();
    wrong_calls_are_refused();
    return 0;
}

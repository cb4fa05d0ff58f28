/* What `on_deadline` sees while boards change between 0.1.4 and today's library. The argument is
 * the folder of the libraries, as for the availability test. */
#include <string.h>

#include "availability/libraries.h"
#include "quoring_time.h"
#include "quoring_updates.h"
#include "world.h"

/* The fields of the state that the timer uses. Its times fit into 32 bits. */
#define DEADLINE(state) ((state).last[0])
#define ENDED(state) ((state).last[1])
#define COUNTED(state) ((state).last[2]) /* from version 1 on */
#define INDEX(state) ((state).last[3])

static size_t begin_timer(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    board_t *board = context;
    const quoring_entry_t *entry = quoring_entry(board->node);
    (void)command, (void)size, (void)response;
    CHECK(entry->time_us > 0);
    DEADLINE(board->state) = (uint32_t)entry->time_us + 100 * MS;
    board->state.applied = (uint32_t)entry->index;
    return 0;
}

static uint64_t deadline(void *board) { return DEADLINE(((board_t *)board)->state); }

static void end_timer(void *context, uint64_t time_us)
{
    board_t *board = context;
    const quoring_entry_t *entry = quoring_entry(board->node);
    CHECK(entry->time_us == time_us);
    DEADLINE(board->state) = 0;
    ENDED(board->state)++;
    COUNTED(board->state) += entry->version >= 1;
    INDEX(board->state) = (uint32_t)entry->index;
    board->state.hash = quoring_crc32c(board->state.hash, entry, sizeof *entry);
}

static void install(uint8_t id, library_t library, uint8_t known)
{
    const quoring_time_t time = {{sizeof time}, deadline, end_timer, true};
    const quoring_versions_t versions = {{sizeof versions}, known, 0};
    board_t *board = &world.boards[id];
    power_off(board);
    use_library(id, library);
    EXPECT(quoring_add_time(&board->config, &time), QUORING_OK);
    EXPECT(quoring_add_versions(&board->config, &versions), QUORING_OK);
    EXPECT(power_on(board), QUORING_OK);
}

/* Lets a timer end, and checks that the states agree. Returns whether the timer has counted. */
static bool does_timer_count(void)
{
    run(5 * SECOND);
    state_t before = agreed_state();
    run_commands(other_than(await_leader()), 1);
    run(SECOND);
    state_t after = agreed_state();
    bool has_counted = COUNTED(after) > COUNTED(before);
    CHECK(ENDED(after) == ENDED(before) + 1);
    CHECK(has_counted ? INDEX(after) > after.applied : INDEX(after) == 0);
    return has_counted;
}

static uint64_t seed;

/* With odd seeds, a restart restores a snapshot. With the others, it replays the whole log. */
static void begin(library_t library, uint8_t known)
{
    new_world(seed, 3);
    CONFIGURE(app.apply, begin_timer);
    CONFIGURE(snapshot_after, seed % 2 ? 2 : 1000);
    for (uint8_t id = 0; id < 3; id++) install(id, library, known);
}

/* Only the timer after the last board may count, and only if `counts` says so. */
static void install_on_all(library_t library, uint8_t known, bool counts)
{
    for (uint8_t turn = 0; turn < 3; turn++) {
        install((uint8_t)((seed + turn) % 3), library, known);
        CHECK(does_timer_count() == (counts && turn == 2));
    }
}

static void a_version_that_comes_with_the_library_is_seen_from_the_same_entry_on(void)
{
    begin(RELEASE_0_1_4, 0);
    CHECK(!does_timer_count());
    install_on_all(TESTED, 1, true);
    for (uint8_t id = 0; id < 3; id++) install(id, TESTED, 1);
    CHECK(does_timer_count());
    power_off(&world.boards[0]);
    blank(&world.boards[0]);
    install(0, TESTED, 1);
    CHECK(does_timer_count());
    CHECK(COUNTED(agreed_state()) == 3);
    board_t *leader = await_leader();
    EXPECT(await_result(leader, quoring_check_firmware(leader->node, 1, QUORING_FIRMWARE_TIME)), QUORING_OK);
}

static void a_cluster_that_keeps_its_version_is_unchanged_and_can_go_back(void)
{
    begin(RELEASE_0_1_4, 1);
    CHECK(!does_timer_count());
    install_on_all(TESTED, 1, false);
    install_on_all(RELEASE_0_1_4, 1, false);
    install_on_all(TESTED, 2, true);
}

static void a_version_that_comes_beside_the_old_library_stays_hidden(void)
{
    begin(TESTED, 0);
    for (uint8_t id = 0; id < 3; id++) {
        install(id, id == seed % 3 ? RELEASE_0_1_4 : TESTED, 1);
        CHECK(!does_timer_count());
    }
    EXPECT(quoring_command_version(world.boards[0].node), 1);
}

static void the_old_library_stops_before_a_timer_that_it_would_not_count(void)
{
    begin(TESTED, 1);
    CHECK(does_timer_count());
    install(0, RELEASE_0_1_4, 1);
    run(5 * SECOND);
    EXPECT(status_of(&world.boards[0]).halt, QUORING_E_FIRMWARE);
    CHECK(ENDED(world.boards[0].state) == 0);
    install(0, TESTED, 1);
    CHECK(does_timer_count());
}

int main(int count, char **words)
{
    CHECK(count == 2);
    find_libraries_in(words[1]);
    for (seed = 1; seed <= 30; seed++) {
        a_version_that_comes_with_the_library_is_seen_from_the_same_entry_on();
        a_cluster_that_keeps_its_version_is_unchanged_and_can_go_back();
        a_version_that_comes_beside_the_old_library_stays_hidden();
        the_old_library_stops_before_a_timer_that_it_would_not_count();
    }
    return 0;
}

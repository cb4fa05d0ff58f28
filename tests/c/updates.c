/* New firmware with a new field, board by board: versions, and the comparison of the states. */
#include "quoring_updates.h"
#include "reports.h"

enum { OLD_SIZE = offsetof(state_t, added), INTERVAL = 256 };

static quoring_app_t old_app;
static uint8_t counts_from; /* the version from which the new firmware uses its field */

static size_t apply_and_count(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    board_t *board = context;
    if (quoring_entry(board->node)->version >= counts_from) board->state.added++;
    return old_app.apply(context, command, size, response);
}

static void start_old(const quoring_digests_t *digests)
{
    new_world(1, 3);
    CONFIGURE(app.state_size, OLD_SIZE);
    old_app = world.boards[0].config.app;
    for (int id = 0; digests && id < 3; id++) EXPECT(quoring_add_digests(&world.boards[id].config, digests), QUORING_OK);
    power_on_all();
    run_commands(await_leader(), 10);
}

/* Installs firmware, and runs until the states were compared. Returns what the leader says. */
static const char *install(board_t *board, size_t state_size, uint8_t known, uint8_t hold)
{
    const quoring_versions_t versions = {.option.size = sizeof versions, .known = known, .hold = hold};
    board->config.app.state_size = state_size;
    board->config.app.apply = state_size == OLD_SIZE ? old_app.apply : apply_and_count;
    EXPECT(quoring_add_versions(&board->config, &versions), QUORING_OK);
    EXPECT(power_on(board), QUORING_OK);
    run(5 * SECOND);
    run_commands(await_leader(), INTERVAL + 10);
    run(SECOND);
    return sentence_of(await_leader());
}

static void a_field_that_counts_from_each_update_is_reported(void)
{
    const quoring_digests_t digests = {.option.size = sizeof digests, .only_reports = true};
    counts_from = 0;
    start_old(&digests);
    CHECK(strstr(install(&world.boards[1], sizeof(state_t), 0, 0), "a different state on node 1"));
    CHECK(has_event(await_leader(), QUORING_EVENT_STATE_DIFFERS));
    install(&world.boards[0], sizeof(state_t), 0, 0);
    CHECK(strstr(install(&world.boards[2], sizeof(state_t), 0, 0), "a different state"));
}

static void a_field_that_counts_from_a_version_is_the_same_everywhere(void)
{
    counts_from = 1;
    start_old(NULL);
    for (board_t *board = world.boards; board < world.boards + 3; board++) {
        EXPECT(quoring_command_version(board->node), 0);
        CHECK(*install(board, sizeof(state_t), 1, 0) == 0);
    }
    EXPECT(quoring_command_version(world.boards[0].node), 1);
    CHECK(agreed_state().added == INTERVAL + 10);
    install(&world.boards[0], OLD_SIZE, 0, 0);
    EXPECT(status_of(&world.boards[0]).halt, QUORING_E_FIRMWARE);
}

static void a_held_version_keeps_the_way_back_open(void)
{
    counts_from = 1;
    start_old(NULL);
    for (int id = 0; id < 3; id++) install(&world.boards[id], sizeof(state_t), 1, QUORING_HOLD_AT_0);
    for (int id = 0; id < 3; id++) CHECK(*install(&world.boards[id], OLD_SIZE, 0, 0) == 0);
    for (int id = 0; id < 3; id++) install(&world.boards[id], sizeof(state_t), 2, 1);
    EXPECT(quoring_command_version(world.boards[0].node), 1);
}

static void firmware_is_checked_before_it_is_installed(void)
{
    counts_from = 1;
    start_old(NULL);
    board_t *board = other_than(await_leader());
    EXPECT(await_result(board, quoring_check_firmware(board->node, 0, 0)), QUORING_OK);
    for (int id = 0; id < 3; id++) install(&world.boards[id], sizeof(state_t), 1, 0);
    EXPECT(await_result(board, quoring_check_firmware(board->node, 0, QUORING_FIRMWARE_TIME)), QUORING_E_FIRMWARE);
    EXPECT(await_result(board, quoring_check_firmware(board->node, 1, QUORING_FIRMWARE_TIME)), QUORING_OK);
    EXPECT(quoring_check_firmware(board->node, 1, 2), QUORING_E_ARGUMENT);
}

static void a_node_that_differs_halts(void)
{
    const quoring_digests_t digests = {.option.size = sizeof digests, .interval = 10};
    start_old(&digests);
    board_t *leader = await_leader(), *wrong = other_than(leader);
    /* The same byte in another piece: the zeros before it count. */
    for (board_t *board = world.boards; board < world.boards + 3; board++) {
        board->state.padding[board == wrong ? 164 : 100] = 1;
    }
    run_commands(leader, 40);
    EXPECT(status_of(wrong).halt, QUORING_E_DIVERGED);
}

static void a_flipped_bit_is_found_while_the_log_is_idle(void)
{
    start_old(NULL);
    run(60 * SECOND);
    board_t *wrong = other_than(await_leader());
    EXPECT(status_of(wrong).halt, QUORING_OK);
    wrong->state.padding[100] ^= 1;
    run(11 * SECOND);
    EXPECT(status_of(wrong).halt, QUORING_E_DIVERGED);
}

static void the_comparison_can_be_switched_off(void)
{
    const quoring_digests_t digests = {.option.size = sizeof digests, .interval = QUORING_NO_DIGESTS};
    counts_from = 0;
    start_old(&digests);
    CHECK(*install(&world.boards[1], sizeof(state_t), 0, 0) == 0);
}

static void a_shorter_configuration_is_refused_and_not_accessed_beyond_its_end(void)
{
    static QUORING_MEMORY(memory, 3, 256, 8, 4);
    const quoring_versions_t versions = {.option.size = sizeof versions};
    const size_t size = offsetof(quoring_config_t, additions);
    quoring_t *node;
    new_world(1, 3);
    world.boards[0].config.size = size;
    void *config = memcpy(malloc(size), &world.boards[0].config, size);
    EXPECT(quoring_add_versions(config, &versions), QUORING_E_VERSION);
    EXPECT(quoring_start(&node, memory, sizeof memory, config), QUORING_E_VERSION);
    free(config);
}

int main(void)
{
    a_field_that_counts_from_each_update_is_reported();
    a_field_that_counts_from_a_version_is_the_same_everywhere();
    a_held_version_keeps_the_way_back_open();
    firmware_is_checked_before_it_is_installed();
    a_node_that_differs_halts();
    a_flipped_bit_is_found_while_the_log_is_idle();
    the_comparison_can_be_switched_off();
    a_shorter_configuration_is_refused_and_not_accessed_beyond_its_end();
    return 0;
}

/* Two nodes and a witness on CAN. */
#include "can_bus.h"
#include "quoring_witness.h"
#include "reports.h"

static board_t *const third = &world.boards[2];
static QUORING_MEMORY_OF(memory, QUORING_WITNESS_BYTES + QUORING_CAN_BYTES(3, 256) + QUORING_KEY_BYTES);
static quoring_witness_t *witness;
static uint64_t next_poll;

static void configure(const uint8_t *key)
{
    const quoring_witness_option_t option = {.option.size = sizeof option, .id = 2};
    new_world(1, 3);
    for (int id = 0; id < 3; id++) {
        quoring_config_t *config = &world.boards[id].config;
        const quoring_can_t can = can_of(id);
        config->key = key;
        config->lease_drift_ppm = 200;
        EXPECT(quoring_add_witness(config, &option), QUORING_OK);
        EXPECT((key ? quoring_add_sealed_can : quoring_add_can)(config, &can), QUORING_OK);
    }
    memset(&third->config.app, 0, sizeof third->config.app);
    third->config.flash.log_pages = 0;
    third->config.random = 4711;
}

static int start_witness(void)
{
    size_t size = quoring_witness_memory(&third->config);
    CHECK(size <= sizeof memory - (third->config.key ? 0 : QUORING_KEY_BYTES));
    next_poll = 0;
    return quoring_witness_start(&witness, memory, size, &third->config);
}

static void run_all(uint64_t us)
{
    for (uint64_t end = world.now + us; world.now < end; run_bus(FRAME_US)) {
        if (bus.controllers[2].count > 0 || next_poll <= clock_of(third)) next_poll = quoring_witness_poll(witness);
    }
}

/* Starts all three, cuts the power of the leader, and returns the other node. */
static board_t *lose_leader(void)
{
    EXPECT(start_witness(), QUORING_OK);
    for (int id = 0; id < 2; id++) EXPECT(power_on(&world.boards[id]), QUORING_OK);
    run_all(10 * SECOND);
    board_t *leader = await_leader();
    power_off(leader);
    return &world.boards[1 - leader->config.id];
}

static void one_node_goes_on_with_the_stored_vote_of_the_witness(void)
{
    for (int has_key = 0; has_key < 2; has_key++) {
        configure(has_key ? KEY : NULL);
        board_t *survivor = lose_leader();
        run_all(5 * SECOND);
        CHECK(has_event(survivor, QUORING_EVENT_RELIES_ON_WITNESS));
        third->config.random += 2;
        EXPECT(start_witness(), QUORING_OK);
        EXPECT(quoring_witness_set_keys(witness, KEY, NULL), has_key ? QUORING_OK : QUORING_E_KEY);
        EXPECT(power_on(survivor), QUORING_OK);
        quoring_request_t request = submit(survivor);
        run_all(10 * SECOND);
        EXPECT(quoring_result(survivor->node, request, NULL, NULL), QUORING_OK);
        CHECK(quoring_may_drive(survivor->node, clock_of(survivor)));
    }
}

static void a_vote_that_is_not_stored_is_not_sent(void)
{
    configure(NULL);
    board_t *survivor = lose_leader();
    third->chip.has_failed = true;
    run_all(5 * SECOND);
    EXPECT(quoring_witness_halt(witness), QUORING_E_FLASH);
    CHECK(status_of(survivor).role != QUORING_LEADER);
}

static void a_clock_that_wraps_is_named_with_or_without_a_poll(void)
{
    char text[256];
    for (int polls = 0; polls < 2; polls++) {
        configure(NULL);
        third->clock_offset = UINT32_MAX;
        EXPECT(start_witness(), QUORING_OK);
        run_all(SECOND);
        EXPECT(quoring_witness_halt(witness), QUORING_OK);
        third->clock_offset = 0;
        if (polls) CHECK(quoring_witness_poll(witness) == UINT64_MAX);
        EXPECT(quoring_witness_waits_for(witness, text, sizeof text), QUORING_OK);
        CHECK(strstr(text, quoring_text(QUORING_E_CLOCK)));
    }
}

#define REFUSES(change, error)          \
    do {                                \
        configure(NULL);                \
        third->config.change;           \
        EXPECT(start_witness(), error); \
    } while (0)

static void a_wrong_setting_is_named(void)
{
    REFUSES(random = 0, QUORING_E_RANDOM);
    REFUSES(id = 1, QUORING_E_WITNESS);
    REFUSES(flash.word_size = 0, QUORING_E_WORD);
    REFUSES(flash.page_size = 2, QUORING_E_PAGE);
    REFUSES(flash.write = NULL, QUORING_E_CALLBACK);
    CHECK(quoring_witness_poll(witness) == UINT64_MAX);
    EXPECT(quoring_witness_halt(witness), QUORING_E_ARGUMENT);
    world.boards[0].config.id = 2;
    EXPECT(power_on(&world.boards[0]), QUORING_E_WITNESS);
    world.boards[1].config.nodes = 2;
    EXPECT(power_on(&world.boards[1]), QUORING_E_WITNESS);
}

int main(void)
{
    one_node_goes_on_with_the_stored_vote_of_the_witness();
    a_vote_that_is_not_stored_is_not_sent();
    a_clock_that_wraps_is_named_with_or_without_a_poll();
    a_wrong_setting_is_named();
    return 0;
}

/* Nodes on CAN, and the mistakes that one can make there. */
#include "can_bus.h"
#include "reports.h"

typedef int (*add_t)(quoring_config_t *, const quoring_can_t *);

static board_t *const first = &world.boards[0];

static void start(add_t add, const uint8_t *key, uint8_t flags)
{
    new_world(1, 3);
    memset(&bus, 0, sizeof bus);
    for (int id = 0; id < 3; id++) {
        quoring_config_t *config = &world.boards[id].config;
        quoring_can_t can = can_of(id);
        can.flags = flags;
        if (flags & QUORING_CAN_EXTENDED) can.first_id = 0x18FF0000;
        config->key = key;
        memset(&config->link, 0, sizeof config->link);
        EXPECT(add(config, &can), QUORING_OK);
    }
    power_on_all();
    run_bus(8 * SECOND);
}

static void commit(void)
{
    quoring_request_t request = submit(first);
    run_bus(4 * SECOND);
    EXPECT(quoring_result(first->node, request, NULL, NULL), QUORING_OK);
    for (int id = 0; id < 3; id++) CHECK(world.boards[id].state.applied == first->commands);
}

static void each_kind_of_frame_carries_commands(void)
{
    for (uint8_t flags = 0; flags <= (QUORING_CAN_EXTENDED | QUORING_CAN_FD); flags++) {
        start(quoring_add_can, NULL, flags);
        commit();
        CHECK(bus.longest.size == (flags & QUORING_CAN_FD ? 64 : 8));
        CHECK((bus.longest.id & QUORING_CAN_MASK) == (flags & QUORING_CAN_EXTENDED ? 0x18FF0000 : FIRST_ID));
        CHECK(counter_of(first, "can_sent_short") > 0);
        CHECK(counter_of(first, "can_share") == 25);
    }
}

static void the_key_is_replaced_while_the_cluster_runs(void)
{
    static const uint8_t next[16] = "another key", blank_key[16];
    const uint8_t *rounds[3][2] = {{KEY, next}, {next, KEY}, {next, NULL}};
    for (int is_short = 0; is_short < 2; is_short++) {
        start(is_short ? quoring_add_sealed_can : quoring_add_can, KEY, 0);
        EXPECT(quoring_set_keys(first->node, NULL, KEY), QUORING_E_KEY);
        EXPECT(quoring_set_keys(first->node, KEY, blank_key), QUORING_E_KEY);
        for (int step = 0; step < 9; step++) {
            const uint8_t **keys = rounds[step / 3];
            EXPECT(quoring_set_keys(world.boards[step % 3].node, keys[0], keys[1]), QUORING_OK);
            commit();
        }
        CHECK((counter_of(first, "can_sent_short") > 0) == is_short);
        first->config.key = next;
        EXPECT(power_on(first), QUORING_OK);
        commit();
    }
}

static void suffer(int state, int refusal, const char *words)
{
    start(quoring_add_can, NULL, 0);
    bus.controllers[0].state = state;
    bus.controllers[0].refusal = refusal;
    run_bus(4 * SECOND);
    CHECK(strstr(sentence_of(first), words));
    bus.controllers[0].state = QUORING_BUS_ACTIVE;
    bus.controllers[0].refusal = 0;
    commit();
    CHECK(*sentence_of(first) == 0);
}

static void a_fault_of_the_bus_is_named_and_outlived(void)
{
    suffer(QUORING_BUS_OFF, 0, "bus-off");
    CHECK(counter_of(first, "can_bus_offs") == 1);
    suffer(QUORING_BUS_ACTIVE, -5, "errors from the CAN driver");
    CHECK(counter_of(first, "can_failed_writes") > 0);
    suffer(QUORING_BUS_ACTIVE, QUORING_BUSY, "`send` reports busy");
}

static void frames_that_no_filter_has_stopped_do_no_harm(void)
{
    const quoring_can_frame_t frames[] = {{0x705, 1, {5}}, {0x10000 | FIRST_ID, 8, {0}}, {UINT32_MAX, 255, {0}}};
    start(quoring_add_can, NULL, 0);
    for (int each = 0; each < 3; each++) broadcast(&bus, &frames[each], NULL);
    commit();
    CHECK(counter_of(first, "can_duplicate_id_frames") == 0);
    CHECK(counter_of(first, "can_foreign_frames") == 0);
}

#define STARTS_WITH(change, result)            \
    do {                                       \
        quoring_can_t can = can_of(0);         \
        can.change;                            \
        quoring_add_can(&first->config, &can); \
        EXPECT(power_on(first), result);       \
    } while (0)

static void a_wrong_setting_is_named_and_a_later_call_replaces_it(void)
{
    const quoring_can_t usual = can_of(0);
    new_world(1, 3);
    STARTS_WITH(option.size = 0, QUORING_E_ADDITION);
    STARTS_WITH(first_id = 0x681, QUORING_E_BUS);
    STARTS_WITH(first_id = 0x800, QUORING_E_BUS);
    STARTS_WITH(first_id = 0x10680, QUORING_E_BUS);
    STARTS_WITH(bit_rate = 500, QUORING_E_BUS);
    STARTS_WITH(flags = 4, QUORING_E_BUS);
    STARTS_WITH(share = 1, QUORING_E_SHARE);
    STARTS_WITH(share = 101, QUORING_E_SHARE);
    STARTS_WITH(receive = NULL, QUORING_E_CALLBACK);
    STARTS_WITH(state = NULL, QUORING_OK);
    STARTS_WITH(share = 10, QUORING_OK);
    CHECK(counter_of(first, "can_share") == 10);
    EXPECT(quoring_set_keys(first->node, KEY, NULL), QUORING_E_KEY);
    EXPECT(quoring_add_sealed_can(&first->config, &usual), QUORING_OK);
    EXPECT(power_on(first), QUORING_E_KEY);
}

static void the_macro_declares_enough_memory(void)
{
    const quoring_can_t can = can_of(0);
    for (uint8_t nodes = 1; nodes <= 8; nodes++) {
        for (uint16_t frame = 128; frame <= 4096; frame *= 2) {
            new_world(1, nodes);
            first->config.frame = frame;
            size_t declared = quoring_memory(&first->config) + QUORING_CAN_BYTES(nodes, frame);
            quoring_add_can(&first->config, &can);
            CHECK(quoring_memory(&first->config) <= declared);
            first->config.key = KEY;
            quoring_add_sealed_can(&first->config, &can);
            CHECK(quoring_memory(&first->config) <= declared + QUORING_KEY_BYTES);
        }
    }
}

static void the_start_accepts_all_derived_timeouts(void)
{
    static const quoring_flash_timing_t instant_flash;
    for (uint8_t nodes = 1; nodes <= 5; nodes++) {
        for (uint8_t share = 0; share <= 100; share += 5) {
            for (uint16_t frame = 128; frame <= 256; frame += 16) {
                quoring_can_t can = can_of(0);
                can.share = share;
                new_world(1, nodes);
                first->config.frame = frame;
                quoring_add_can(&first->config, &can);
                EXPECT(quoring_derive_timeouts(&first->config, &instant_flash, 0, 0, NULL), QUORING_OK);
                EXPECT(power_on(first), QUORING_OK);
            }
        }
    }
}

static void timeouts_are_derived_only_from_settings_that_allow_it(void)
{
    static const quoring_flash_timing_t flash = {2700, 24500, true}, endless = {UINT32_MAX, UINT32_MAX, false};
    const quoring_can_t can = can_of(0);
    quoring_config_t *config = &first->config;
    uint32_t gap_us = 0;
    new_world(1, 3);
    config->election_timeout_us = 7777777;
    config->lease_drift_ppm = 200;
    EXPECT(quoring_derive_timeouts(config, &flash, 0, 0, &gap_us), QUORING_E_BUS);
    quoring_add_can(config, &can);
    EXPECT(quoring_derive_timeouts(config, NULL, 0, 0, &gap_us), QUORING_E_ARGUMENT);
    EXPECT(quoring_derive_timeouts(NULL, &flash, 0, 0, &gap_us), QUORING_E_ARGUMENT);
    EXPECT(quoring_derive_timeouts(config, &flash, 76, 0, &gap_us), QUORING_E_ARGUMENT);
    EXPECT(quoring_derive_timeouts(config, &endless, 0, 0, &gap_us), QUORING_E_TIMEOUTS);
    config->key = KEY;
    EXPECT(quoring_derive_timeouts(config, &flash, 0, 0, &gap_us), QUORING_E_KEY);
    CHECK(config->election_timeout_us == 7777777 && gap_us == 0);

    quoring_add_sealed_can(config, &can);
    EXPECT(quoring_derive_timeouts(config, &flash, 0, 0, &gap_us), QUORING_OK);
    const uint32_t with_key_us = config->election_timeout_us;
    CHECK(gap_us > with_key_us + flash.erase_us);
    config->key = NULL;
    quoring_add_can(config, &can);
    EXPECT(quoring_derive_timeouts(config, &flash, 0, 0, NULL), QUORING_OK);
    CHECK(config->election_timeout_us < with_key_us);
    EXPECT(quoring_derive_timeouts(config, &flash, 0, SECOND, NULL), QUORING_OK);
    CHECK(config->election_timeout_us > SECOND);
}

int main(void)
{
    each_kind_of_frame_carries_commands();
    the_key_is_replaced_while_the_cluster_runs();
    a_fault_of_the_bus_is_named_and_outlived();
    frames_that_no_filter_has_stopped_do_no_harm();
    a_wrong_setting_is_named_and_a_later_call_replaces_it();
    the_macro_declares_enough_memory();
    the_start_accepts_all_derived_timeouts();
    timeouts_are_derived_only_from_settings_that_allow_it();
    return 0;
}

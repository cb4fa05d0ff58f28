/* Command inputs: a tool's frames become commands at most once, in the order of the bus. The tool
 * numbers its frames, which the controller does not know, and alternates between two
 * identifiers. */
#include <string.h>

#include "quoring_controller.h"
#include "quoring_test.h"
#include "world.h"

#ifndef SEEDS
#define SEEDS 12
#endif

enum { NODES = 3, TOOL_ID = 0x190, TAG = 7 };

static quoring_rig_t *rig;
static bool is_unfit, has_duplicates;

static struct {
    struct { uint32_t last, count; } state;
    quoring_command_input_t plain, tagged;
} ram;

static struct {
    uint32_t sent, wanted;
} tool;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)response;
    const uint8_t *bytes = command;
    uint32_t number;
    memcpy(&number, bytes + size - 4, 4);
    CHECK(number % 2 ? size == 5 && bytes[0] == TAG : size == 4);
    if (number < ram.state.last + !has_duplicates) quoring_rig_fail("a frame has taken effect twice, or after a later one.");
    ram.state.last = number;
    ram.state.count++;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    quoring_omit_commissioning_and_repair();
    quoring_omit_stop_command();
    config->cluster = 1;
    config->frame = 128;
    config->election_timeout_us = 500 * MS;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &ram.state, .state_size = sizeof ram.state};
    ram.plain = (quoring_command_input_t){.id = TOOL_ID, .size = 4};
    ram.tagged = (quoring_command_input_t){.id = TOOL_ID + 1, .size = 4, .tag = TAG};
    quoring_add_command_input(&ram.plain);
    quoring_add_command_input(&ram.tagged);
}

static void control(uint64_t now_us)
{
    (void)now_us;
    if (is_unfit) quoring_controller_unfit();
}

/* A frame leaves before the next one is made, so the bus has them in the order of their numbers. */
static void step_tool(void *context, uint64_t now_us)
{
    (void)context;
    if (tool.sent == tool.wanted) return;
    tool.sent++;
    quoring_can_frame_t frame = {.id = TOOL_ID + tool.sent % 2, .size = 4};
    memcpy(frame.data, &tool.sent, 4);
    quoring_rig_send_until(&frame, 0, now_us + 1900);
}

static void advance_with(uint64_t us, uint32_t faults) { SAYS(quoring_rig_run(rig, us, faults), NULL); }

static void advance(uint64_t us) { advance_with(us, 0); }

/* With `erase_us` of 1, no board misses a frame. */
static void start(uint64_t seed, uint32_t erase_us, bool has_two_buses)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .erase_us = erase_us, .boot = boot};
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000, .keeps_order = true};
    if (has_two_buses) config.second_can = config.can;
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = 2 * MS, .step = step_tool});
    memset(&tool, 0, sizeof tool);
    is_unfit = false;
    advance(5 * SECOND);
}

static uint32_t count_on(uint8_t id)
{
    quoring_rig_node(rig, id);
    return ram.state.count;
}

static uint8_t warning_on(uint8_t id)
{
    quoring_rig_node(rig, id);
    return quoring_controller_warning().kind;
}

static void power(uint8_t id, bool is_on) { quoring_rig_power(rig, id, is_on, QUORING_OLD_FIRMWARE); }

static void each_frame_of_a_burst_counts_once(void)
{
    start(1, 1, false);
    for (uint32_t burst = 1; burst <= QUORING_QUEUED_FRAMES; burst++) {
        is_unfit = burst > 8;
        tool.wanted += burst;
        advance(SECOND);
        for (uint8_t id = 0; id < NODES; id++) CHECK(count_on(id) == tool.sent && !warning_on(id));
    }
}

static void the_next_leader_takes_the_frames_of_a_failover(uint64_t seed)
{
    start(seed, 1, false);
    uint8_t active = quoring_rig_holder(rig);
    power(active, false);
    for (int frame = 0; frame < 10; frame++) {
        tool.wanted++;
        advance(100 * MS);
    }
    advance(SECOND);
    CHECK(count_on((active + 1) % NODES) == 10);
}

static void the_newest_frames_outlast_a_long_wait(void)
{
    start(1, 1, false);
    uint8_t active = quoring_rig_holder(rig);
    power(active, false);
    tool.wanted = 3 * QUORING_QUEUED_FRAMES;
    advance(2 * SECOND);
    CHECK(count_on((active + 1) % NODES) == QUORING_QUEUED_FRAMES * 7 / 8 && ram.state.last == tool.sent);
}

static void a_frame_without_a_leader_expires_and_is_reported(uint32_t frames)
{
    start(1, 1, false);
    power(0, false);
    power(1, false);
    advance(2 * SECOND);
    tool.wanted = frames;
    advance(3 * SECOND);
    power(0, true);
    /* Only a leader can show that the frame has not taken effect. */
    advance(3 * SECOND);
    CHECK(warning_on(2) == QUORING_WARNING_DROPPED_COMMAND);
    advance(11 * SECOND);
    CHECK(count_on(2) == 0 && !warning_on(2));
}

/* Sends pairs or longer bursts, whose first frame now and then starts an erase. */
static void an_erase_loses_no_frame_without_a_warning_and_never_the_newest(uint32_t burst)
{
    start(1, 40 * MS, false);
    bool has_lost = false;
    for (uint32_t round = 0; round < 200; round++) {
        uint8_t active = quoring_rig_holder(rig);
        uint32_t before = count_on(active);
        for (uint32_t frame = 0; frame < burst; frame++) {
            tool.wanted++;
            advance((2 + round % 7) * MS);
        }
        advance(300 * MS);
        bool is_complete = count_on(active) == before + burst;
        CHECK(ram.state.last == tool.sent && (is_complete || warning_on(active) == QUORING_WARNING_DROPPED_COMMAND));
        has_lost |= !is_complete;
    }
    CHECK(has_lost == (burst > 2));
}

/* `apply` checks the order. With QUORING_FAULT_LOSS, the bus itself can repeat a frame. */
static void no_fault_repeats_or_reorders_a_frame(uint64_t seed)
{
    start(seed, 40 * MS, seed % 2);
    has_duplicates = seed % 4 == 0;
    for (uint32_t round = 0; round < 400; round++) {
        tool.wanted += 1 + round % 3;
        if (round % 50 == 0) quoring_transfer(quoring_rig_node(rig, (uint8_t)(round % NODES)), QUORING_NO_NODE);
        advance_with(70 * MS, QUORING_FAULT_FIELD & ~(has_duplicates ? 0 : QUORING_FAULT_LOSS));
    }
    SAYS(quoring_rig_finish(rig), NULL);
    CHECK(count_on(0) > 0);
}

int main(void)
{
    each_frame_of_a_burst_counts_once();
    for (uint64_t seed = 1; seed <= 4; seed++) the_next_leader_takes_the_frames_of_a_failover(seed);
    the_newest_frames_outlast_a_long_wait();
    an_erase_loses_no_frame_without_a_warning_and_never_the_newest(2);
    an_erase_loses_no_frame_without_a_warning_and_never_the_newest(6);
    a_frame_without_a_leader_expires_and_is_reported(1);
    a_frame_without_a_leader_expires_and_is_reported(QUORING_QUEUED_FRAMES + 1);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) no_fault_repeats_or_reorders_a_frame(seed);
    quoring_rig_free(rig);
    return 0;
}

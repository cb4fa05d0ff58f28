/* Controllers beside devices with real protocols: J1939 identifiers, multiplexed pages, alive
 * counters, frames on a change, and one-time frames. */
#include <string.h>

#include "quoring_controller.h"
#include "quoring_test.h"
#include "world.h"

enum { NODES = 3, FIRST_ID = 0x680, PAGED_ID = 0x1A0, DRIVE_ID = 0x202, LAMP_ID = 0x203, NMT_ID = 0x100 };
enum { ENGINE_ID = 0x0CF00400, KEYS_ID = 0x18EF0021, ANY_PRIORITY = 0x03FFFFFF, ANY_SENDER = 0x03FFFF00 };
enum { DRIVE_PERIOD_US = 50 * MS, MIN_INTERVAL_US = 100 * MS, CELLS = 1, ALARM = 9 };

static quoring_rig_t *rig;
static void (*variation)(void);

/* What the test wants of the product, and what the device sends next and has seen. */
static struct {
    uint8_t lamp;
    bool wants_start, wants_status;
    unsigned queued;
    quoring_can_frame_t queue[3];
    unsigned drives, jumps, lamps, starts;
    uint8_t alive, shown;
    uint64_t lamp_us, shortest_interval_us;
} test;

static struct {
    uint8_t presses[2]; /* the state */
    quoring_input_t engine, cells, alarm, last_drive;
    quoring_match_t any_engine, cells_page, alarm_page, key_matches[2];
    quoring_command_input_t keys[2];
    quoring_output_t drive, lamp;
    quoring_change_t lamp_change;
} ram;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)size, (void)response;
    ram.presses[*(const uint8_t *)command - 1]++;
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
    config->app = (quoring_app_t){.apply = apply, .state = ram.presses, .state_size = sizeof ram.presses};
    ram.engine = (quoring_input_t){.id = ENGINE_ID, .size = 1, .flags = QUORING_CAN_EXTENDED, .timeout_us = SECOND};
    ram.any_engine.id_mask = ANY_SENDER;
    ram.cells = (quoring_input_t){.id = PAGED_ID, .size = 8, .timeout_us = SECOND};
    ram.cells_page = (quoring_match_t){.mask = 0x0F, .value = CELLS};
    ram.alarm = (quoring_input_t){.id = PAGED_ID, .size = 2, .timeout_us = SECOND};
    ram.alarm_page = (quoring_match_t){.mask = 0x0F, .value = ALARM};
    for (uint8_t key = 0; key < 2; key++) {
        ram.keys[key] = (quoring_command_input_t){.id = KEYS_ID, .size = 1, .flags = QUORING_CAN_EXTENDED, .tag = key + 1};
        ram.key_matches[key] = (quoring_match_t){.id_mask = ANY_PRIORITY, .mask = 0xFF, .value = key};
    }
    ram.drive = (quoring_output_t){.id = DRIVE_ID, .size = 1, .period_us = DRIVE_PERIOD_US};
    ram.lamp = (quoring_output_t){.id = LAMP_ID, .size = 1, .period_us = SECOND};
    ram.lamp_change.min_interval_us = MIN_INTERVAL_US;
    if (variation) variation();
    quoring_add_optional_input(&ram.engine);
    quoring_add_matching_input(&ram.engine, &ram.any_engine);
    quoring_add_optional_input(&ram.cells);
    quoring_add_matching_input(&ram.cells, &ram.cells_page);
    quoring_add_monitored_input(&ram.alarm);
    quoring_add_matching_input(&ram.alarm, &ram.alarm_page);
    for (int key = 0; key < 2; key++) quoring_add_matching_command_input(&ram.keys[key], &ram.key_matches[key]);
    quoring_add_live_output(&ram.drive, &ram.last_drive);
    quoring_add_output_on_change(&ram.lamp, &ram.lamp_change);
}

static void control(uint64_t now_us)
{
    static const quoring_can_frame_t start = {NMT_ID, 2, {1, 5}};
    if (test.wants_status && quoring_controller_drives()) {
        test.wants_status = quoring_controller_send(0, &(quoring_can_frame_t){.id = 0x310}, 0, now_us + 50 * MS) != QUORING_OK;
    }
    ram.drive.data[0] = ram.last_drive.data[0] + 1;
    ram.lamp.data[0] = test.lamp;
    if (test.wants_start && quoring_controller_drives()) {
        test.wants_start = quoring_controller_send(0, &start, 0, quoring_drive_end(quoring_controller_node())) != QUORING_OK;
    }
}

static void step_device(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    for (const quoring_can_frame_t *frame = test.queue; frame < test.queue + test.queued; frame++) {
        CHECK(quoring_rig_send(frame, frame->id > 0x7FF ? QUORING_CAN_EXTENDED : 0) == QUORING_OK);
    }
    test.queued = 0;
}

static void hear_in_device(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags;
    CHECK(quoring_rig_origin().late_us == 0);
    test.starts += frame->id == NMT_ID;
    if (frame->id == DRIVE_ID) {
        test.jumps += frame->data[0] != (uint8_t)(test.alive + 1);
        test.alive = frame->data[0];
        test.drives++;
    } else if (frame->id == LAMP_ID) {
        if (now_us - test.lamp_us < test.shortest_interval_us) test.shortest_interval_us = now_us - test.lamp_us;
        test.lamp_us = now_us;
        test.shown = frame->data[0];
        test.lamps++;
    }
}

static void advance(uint64_t us) { SAYS(quoring_rig_run(rig, us, 0), NULL); }
static void power(uint8_t id, bool is_on) { quoring_rig_power(rig, id, is_on, QUORING_OLD_FIRMWARE); }
static void queue(quoring_can_frame_t frame) { test.queue[test.queued++] = frame; }

static void create(uint64_t seed)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .erase_us = MS, .boot = boot};
    config.can = (quoring_can_t){.first_id = FIRST_ID, .bit_rate = 250000, .keeps_order = true};
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, MS, NULL, step_device, hear_in_device});
    memset(&test, 0, sizeof test);
}

static uint8_t start(uint64_t seed)
{
    create(seed);
    advance(5 * SECOND + seed * 7 * MS);
    return quoring_rig_holder(rig);
}

/* Sends the queued frames, and makes `ram` that of board 0. */
static void deliver(void)
{
    advance(100 * MS);
    quoring_rig_node(rig, 0);
}

/* ---- Inputs ---------------------------------------------------------------------------------- */

static void a_mask_accepts_any_priority_and_sender_but_no_other_group(void)
{
    start(1);
    queue((quoring_can_frame_t){0x18F00417, 1, {5}});
    queue((quoring_can_frame_t){0x0CF00300, 1, {6}});
    queue((quoring_can_frame_t){0x0CF00401, 0, {0}}); /* too short */
    deliver();
    CHECK(ram.engine.data[0] == 5 && ram.any_engine.received_id == 0x18F00417 && ram.engine.id == ENGINE_ID);
}

static void pages_of_different_lengths_arrive_back_to_back(void)
{
    start(1);
    queue((quoring_can_frame_t){PAGED_ID, 2, {0x50 | ALARM, 7}});
    queue((quoring_can_frame_t){PAGED_ID, 8, {CELLS, 1, 2, 3, 4, 5, 6, 8}});
    queue((quoring_can_frame_t){PAGED_ID, 8, {2, 9, 9, 9, 9, 9, 9, 9}});
    deliver();
    CHECK(ram.alarm.data[1] == 7 && ram.cells.data[7] == 8 && !ram.alarm.is_missing && !quoring_controller_warning().kind);
    for (int frame = 0; frame < 12; frame++) {
        queue((quoring_can_frame_t){PAGED_ID, 8, {CELLS}});
        queue((quoring_can_frame_t){PAGED_ID, 0, {ALARM}});
        deliver();
    }
    CHECK(ram.alarm.is_missing && ram.cells.age_us < 200 * MS && quoring_controller_warning().kind == QUORING_WARNING_SILENT_DEVICE);
}

static void each_matching_frame_becomes_one_command(void)
{
    start(1);
    queue((quoring_can_frame_t){0x0CEF0021, 1, {0}});
    queue((quoring_can_frame_t){KEYS_ID, 1, {1}});
    queue((quoring_can_frame_t){0x1CEF0021, 1, {1}});
    deliver();
    queue((quoring_can_frame_t){KEYS_ID + 1, 1, {0}});
    queue((quoring_can_frame_t){KEYS_ID, 1, {2}});
    deliver();
    deliver();
    CHECK(ram.presses[0] == 1 && ram.presses[1] == 2);
}

/* Key 1 acts only once. */
static bool is_second_press(const void *command, size_t size) { return size == 2 && *(const uint8_t *)command == 2 && ram.presses[1]; }

static void filter_repeats(void) { quoring_add_repeat_filter(is_second_press); }

static void an_idle_keypad_does_not_push_out_waiting_commands(void)
{
    variation = filter_repeats;
    uint8_t active = start(1);
    for (int frame = 0; frame < 60; frame++) {
        if (frame == 10) power(active, false);
        if (frame == 12 || frame == 20) queue((quoring_can_frame_t){KEYS_ID, 1, {0}}), queue((quoring_can_frame_t){KEYS_ID, 1, {0}});
        queue((quoring_can_frame_t){KEYS_ID, 1, {1}});
        advance(20 * MS);
    }
    advance(SECOND);
    quoring_rig_node(rig, quoring_rig_holder(rig));
    CHECK(ram.presses[0] == 4 && ram.presses[1] == 1);
    variation = NULL;
}

/* ---- Outputs --------------------------------------------------------------------------------- */

static void a_counter_advances_once_for_each_frame_and_continues_across_failovers(uint64_t seed)
{
    start(seed);
    for (int failover = 0; failover < 3; failover++) {
        uint8_t active = quoring_rig_holder(rig);
        power(active, false);
        advance(2 * SECOND);
        power(active, true);
        test.drives = 0;
        advance(2 * SECOND);
        CHECK(test.drives >= 38 && test.drives <= 41 && test.jumps == 0);
    }
    for (uint8_t id = 0; id < NODES; id++) {
        quoring_rig_node(rig, id);
        CHECK(ram.last_drive.age_us < 2 * DRIVE_PERIOD_US && !ram.last_drive.is_missing);
    }
}

static void a_change_is_sent_at_once_but_not_within_the_minimum_interval(void)
{
    start(1);
    for (unsigned lamps = test.lamps; test.lamps == lamps;) advance(MS);
    advance(2 * MIN_INTERVAL_US);
    test.lamp = 1;
    advance(QUORING_CYCLE_US + 5 * MS);
    CHECK(test.shown == 1);

    test.lamps = 0;
    test.shortest_interval_us = UINT64_MAX;
    while (test.lamp < 100) test.lamp++, advance(10 * MS);
    advance(MIN_INTERVAL_US + QUORING_CYCLE_US);
    CHECK(test.shown == 100 && test.lamps >= 10 && test.shortest_interval_us >= MIN_INTERVAL_US - 5 * MS);

    test.lamps = 0;
    advance(3 * SECOND);
    CHECK(test.lamps == 2 || test.lamps == 3);
}

static void a_one_time_frame_is_sent_once_and_ends_with_the_lease(void)
{
    uint8_t active = start(1);
    test.wants_start = true;
    advance(SECOND);
    CHECK(test.starts == 1);

    quoring_rig_plug(rig, active, false);
    test.wants_start = true;
    advance(2 * SECOND);
    CHECK(!test.wants_start);
    quoring_rig_plug(rig, active, true);
    advance(SECOND);
    CHECK(test.starts == 1);
}

static void a_change_that_is_withdrawn_with_a_status_frame_is_sent_again(void)
{
    uint8_t active = start(1);
    for (unsigned lamps = test.lamps; test.lamps == lamps;) advance(MS);
    advance(2 * MIN_INTERVAL_US);
    quoring_rig_plug(rig, active, false);
    test.lamp = 7;
    test.wants_status = true;
    advance(80 * MS);
    quoring_rig_plug(rig, active, true);
    advance(MIN_INTERVAL_US);
    CHECK(test.shown == 7 && !test.wants_status);
}

/* ---- Mistakes -------------------------------------------------------------------------------- */

static void place_page_behind_data(void) { ram.alarm_page.position = 2; }
static void exceed_page_mask(void) { ram.alarm_page.value = 0x19; }
static void match_cluster(void) { ram.cells_page.id_mask = 0x080; }
static void overlap_commands(void) { ram.key_matches[1] = (quoring_match_t){.id_mask = ANY_SENDER}; }
static void share_match(void) { quoring_add_matching_input(&ram.last_drive, &ram.cells_page); }
static void omit_timeout(void) { ram.cells.timeout_us = 0; }
static void exceed_data(void) { ram.lamp.size = UINT8_MAX; }

static void a_mistake_is_named(void (*mistake)(void), const char *words)
{
    variation = mistake;
    create(1);
    SAYS(quoring_rig_run(rig, SECOND, 0), words);
    variation = NULL;
}

int main(void)
{
    a_mask_accepts_any_priority_and_sender_but_no_other_group();
    pages_of_different_lengths_arrive_back_to_back();
    each_matching_frame_becomes_one_command();
    an_idle_keypad_does_not_push_out_waiting_commands();
    for (uint64_t seed = 1; seed <= 4; seed++) a_counter_advances_once_for_each_frame_and_continues_across_failovers(seed);
    a_change_is_sent_at_once_but_not_within_the_minimum_interval();
    a_one_time_frame_is_sent_once_and_ends_with_the_lease();
    a_change_that_is_withdrawn_with_a_status_frame_is_sent_again();
    a_mistake_is_named(place_page_behind_data, "`position` below `size`");
    a_mistake_is_named(exceed_page_mask, "`value` within `mask`");
    a_mistake_is_named(match_cluster, "frames of the cluster");
    a_mistake_is_named(overlap_commands, "two command inputs");
    a_mistake_is_named(share_match, "quoring_match_t of its own");
    a_mistake_is_named(omit_timeout, "quoring_add_optional_input()");
    a_mistake_is_named(exceed_data, "above QUORING_DATA_BYTES");
    quoring_rig_free(rig);
    return 0;
}

/* The simulator runs a whole machine: devices, the application's frames, hangs and bad
 * transceivers. */
#include <string.h>

#include "quoring_test.h"
#include "world.h"

enum { NODES = 3, DEVICE = NODES, SENSOR_ID = 0x181 };

static const quoring_can_frame_t RUN = {.id = 0x202, .size = 1, .data = {1}};

static quoring_rig_t *rig;
static uint8_t state;
static struct {
    unsigned steps[NODES], heard[NODES], boots, device_starts, frames;
    quoring_rig_origin_t origin;
    bool is_held_back;
} seen;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    seen.boots++;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &state, .state_size = sizeof state};
}

static bool is_ready(void *context, uint8_t id, uint64_t now_us)
{
    (void)context, (void)id, (void)now_us;
    return !seen.is_held_back;
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context, (void)now_us;
    seen.steps[id]++;
    return quoring_drive_end(node);
}

static void hear(void *context, uint8_t id, const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)context, (void)flags;
    seen.heard[id] += frame->id == SENSOR_ID;
}

static void start_device(void *context, uint32_t random)
{
    (void)context, (void)random;
    seen.device_starts++;
}

static void step_device(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    quoring_rig_send(&(quoring_can_frame_t){.id = SENSOR_ID}, 0);
}

static void hear_in_device(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    CHECK(frame->id == RUN.id && frame->data[0] == RUN.data[0]);
    seen.frames++;
    seen.origin = quoring_rig_origin();
}

static void run_for(uint64_t us) { CHECK(!quoring_rig_run(rig, us, 0)); }

/* Makes a machine, and returns the board that drives. */
static uint8_t new_machine(void)
{
    const quoring_rig_config_t config = {.size = sizeof config, .nodes = NODES, .can = {.first_id = 0x680, .bit_rate = 250000},
                                         .boot = boot, .step = step, .hear = hear, .is_ready = is_ready};
    quoring_rig_free(rig);
    memset(&seen, 0, sizeof seen);
    rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, state);
    CHECK(quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, 100 * MS, start_device, step_device, hear_in_device}) == DEVICE);
    run_for(8 * SECOND);
    CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
    return quoring_rig_driver(rig);
}

static void a_frame_waits_behind_a_loose_plug_and_its_origin_tells_how_late_it_is(void)
{
    uint8_t active = new_machine();
    uint32_t token = quoring_drive_token(quoring_rig_node(rig, active), quoring_rig_time_us(rig));
    CHECK(quoring_rig_send(&RUN, 0) == QUORING_OK);
    run_for(SECOND);
    CHECK(seen.frames == 1 && seen.origin.sender == active && seen.origin.token == token && seen.origin.late_us == 0);

    quoring_rig_plug(rig, active, false);
    run_for(SECOND / 2);
    uint64_t left_us = quoring_drive_end(quoring_rig_node(rig, active)) - quoring_rig_now_us();
    CHECK(quoring_rig_send(&RUN, 0) == QUORING_OK); /* the cluster has left this mailbox free */
    CHECK(quoring_rig_send(&RUN, 0) == QUORING_BUSY);
    run_for(60 * SECOND);
    quoring_rig_plug(rig, active, true);
    run_for(SECOND);
    CHECK(seen.frames == 2 && seen.origin.waited_us / SECOND == 60 && seen.origin.waited_us - seen.origin.late_us == left_us);
}

static void the_output_and_the_frames_of_a_hung_board_end_in_time(void)
{
    uint8_t active = new_machine();
    quoring_rig_plug(rig, active, false);
    CHECK(quoring_rig_send_until(&RUN, 0, quoring_drive_end(quoring_rig_node(rig, active))) == QUORING_OK);
    CHECK(quoring_rig_send_until(&RUN, 0, 0) == QUORING_E_EXPIRED);
    CHECK(quoring_rig_send(&(quoring_can_frame_t){.size = 9}, 0) == QUORING_E_TOO_LARGE);
    quoring_rig_hang(rig, active, true);
    unsigned steps = seen.steps[active], heard = seen.heard[active];
    run_for(SECOND / 2);
    CHECK(quoring_rig_driver(rig) == active);
    run_for(SECOND / 2);
    quoring_rig_plug(rig, active, true);
    run_for(3 * SECOND);
    CHECK(quoring_rig_driver(rig) != active && seen.frames == 0 && seen.steps[active] == steps && seen.heard[active] == heard);
    quoring_rig_hang(rig, active, false);
    run_for(SECOND);
    CHECK(seen.steps[active] > steps && seen.heard[active] > heard);
}

static void a_bad_transceiver_goes_bus_off(void)
{
    uint8_t active = new_machine();
    quoring_rig_transceiver(rig, active, 60);
    run_for(10 * SECOND);
    quoring_counter_t counter = {0};
    for (uint32_t number = 0; strcmp(counter.name, "can_bus_offs") != 0; number++) {
        CHECK(quoring_counter(quoring_rig_node(rig, active), number, &counter) == QUORING_OK);
    }
    CHECK(counter.count > 0);
}

static void the_log_of_the_bus_has_each_frame_and_each_error(void)
{
    uint8_t active = new_machine();
    CHECK(quoring_rig_node(rig, active));
    FILE *log = tmpfile();
    quoring_rig_log_bus(rig, log);
    CHECK(quoring_rig_send(&RUN, 0) == QUORING_OK);
    quoring_rig_transceiver(rig, active, 30);
    run_for(2 * SECOND);
    quoring_rig_log_bus(rig, NULL);
    run_for(SECOND);

    rewind(log);
    unsigned seconds, us, runs = 0, errors = 0, of_sensor = 0, of_cluster = 0;
    char frame[32];
    while (fscanf(log, "(%10u.%6u) can0 %31s\n", &seconds, &us, frame) == 3) {
        CHECK(seconds * SECOND + us >= 8 * SECOND && seconds * SECOND + us <= 10 * SECOND);
        runs += strcmp(frame, "202#01") == 0;
        errors += strcmp(frame, "20000088#0000000000000000") == 0;
        of_sensor += strcmp(frame, "181#") == 0;
        of_cluster += strncmp(frame, "69", 2) == 0;
    }
    CHECK(feof(log) && runs == 1 && errors > 0 && of_sensor >= 19 && of_cluster > 0);
    fclose(log);
}

static void a_board_hears_devices_while_it_is_not_ready(void)
{
    new_machine();
    seen.is_held_back = true;
    quoring_rig_node(rig, 0);
    quoring_rig_restart(NULL);
    unsigned heard = seen.heard[0];
    run_for(SECOND);
    CHECK(!quoring_rig_node(rig, 0) && seen.boots == NODES && seen.heard[0] > heard);
    seen.is_held_back = false;
    run_for(SECOND);
    CHECK(quoring_rig_node(rig, 0) && seen.boots == NODES + 1);
}

static void a_test_learns_which_faults_are_active(void)
{
    new_machine();
    uint32_t of_boards = 0, of_device = 0;
    while (quoring_rig_time_us(rig) < 300 * SECOND) {
        CHECK(!quoring_rig_run(rig, 50 * MS, QUORING_FAULT_MACHINE & ~QUORING_FAULT_BLANK));
        for (uint8_t id = 0; id < NODES; id++) of_boards |= quoring_rig_faults(rig, id);
        of_device |= quoring_rig_faults(rig, DEVICE);
    }
    CHECK(of_boards == (QUORING_FAULT_MACHINE & ~(QUORING_FAULT_DEVICE | QUORING_FAULT_BLANK | QUORING_FAULT_LINK)));
    CHECK(of_device == (QUORING_FAULT_POWER | QUORING_FAULT_PLUG | QUORING_FAULT_LOSS) && seen.device_starts > 1);

    new_machine();
    quoring_rig_replace(rig, 1);
    CHECK(quoring_rig_faults(rig, 1) == QUORING_FAULT_BLANK);
    run_for(10 * SECOND);
    quoring_rig_hang(rig, 2, true);
    quoring_rig_power(rig, DEVICE, false, QUORING_OLD_FIRMWARE);
    quoring_rig_fail("a rule is broken.");
    CHECK(strcmp(quoring_rig_run(rig, 0, 0), "Seed 0, at 18000 ms: a rule is broken. Board 2 hangs. Device 3 is off.") == 0);
}

static void boot_with_tiny_log(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    boot(context, id, firmware, config);
    if (id == 2) config->flash.log_pages = 1;
}

static void an_own_loop_has_both_buses_and_goes_on_beside_a_board_that_does_not_start(void)
{
    const quoring_can_t can = {.first_id = 0x680, .bit_rate = 250000};
    const quoring_rig_config_t config = {.size = sizeof config, .nodes = NODES, .can = can, .second_can = can, .boot = boot_with_tiny_log,
                                         .step = step, .hear_second = hear, .goes_on_after_halt = true};
    quoring_rig_free(rig);
    memset(&seen, 0, sizeof seen);
    rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, state);
    quoring_rig_add_device_on(rig, 1, &(quoring_rig_device_t){NULL, 100 * MS, NULL, step_device, hear_in_device});
    run_for(SECOND);
    CHECK(seen.heard[0] >= 9 && seen.steps[0] > 0 && seen.steps[2] == 0 && !quoring_rig_node(rig, 2));
    for (uint8_t bus = 0; bus < 2; bus++) {
        quoring_rig_node(rig, 0);
        EXPECT(quoring_rig_send_on(bus, &RUN, 0, UINT64_MAX), QUORING_OK);
        run_for(SECOND);
        CHECK(seen.frames == bus);
    }
    EXPECT(quoring_rig_send_on(2, &RUN, 0, UINT64_MAX), QUORING_E_BUS);
}

int main(void)
{
    an_own_loop_has_both_buses_and_goes_on_beside_a_board_that_does_not_start();
    a_frame_waits_behind_a_loose_plug_and_its_origin_tells_how_late_it_is();
    the_output_and_the_frames_of_a_hung_board_end_in_time();
    a_bad_transceiver_goes_bus_off();
    the_log_of_the_bus_has_each_frame_and_each_error();
    a_board_hears_devices_while_it_is_not_ready();
    a_test_learns_which_faults_are_active();
    quoring_rig_free(rig);
    return 0;
}

/* The stop command, and who may submit what. A keypad sends each key once. */
#include "quoring_controller.h"
#include "quoring_test.h"
#include "world.h"

enum { NODES = 3, KEY_ID = 0x190, LIGHT_ID = 0x191, HEALTH_ID = 0x330 };
enum { STOP = 1, START, STEP, LIGHT };

static const uint8_t stop = STOP, step = STEP;

static quoring_rig_t *rig;
static uint32_t wanted_steps;
static quoring_can_frame_t press; /* its size is 0 once it is sent */

static struct {
    struct { uint32_t is_on, stops, steps; } state;
    quoring_command_input_t key, light;
    quoring_command_t stepping, stopping;
    bool is_button_pressed;
    unsigned decisions;
} ram;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)size, (void)response;
    uint8_t byte = *(const uint8_t *)command;
    if (byte == START || byte == STOP) ram.state.is_on = byte == START;
    ram.state.stops += byte == STOP;
    ram.state.steps += byte == STEP;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->frame = 128;
    config->election_timeout_us = 500 * MS;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &ram.state, .state_size = sizeof ram.state};
    ram.key = (quoring_command_input_t){.id = KEY_ID, .size = 1};
    ram.light = (quoring_command_input_t){.id = LIGHT_ID, .size = 1, .may_be_lost = true};
    quoring_add_command_input(&ram.key);
    quoring_add_command_input(&ram.light);
    quoring_add_stop_command(&stop, sizeof stop);
    quoring_add_service(HEALTH_ID, 0);
}

static void control(uint64_t now_us)
{
    (void)now_us;
    if (ram.state.is_on) quoring_controller_drive_pin(UINT64_MAX);
    if (ram.state.steps < wanted_steps) ram.decisions += quoring_controller_submit(&ram.stepping, &step, sizeof step);
    if (ram.is_button_pressed && quoring_controller_submit_local(&ram.stopping, &stop, sizeof stop)) ram.is_button_pressed = false;
}

static void step_keypad(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    if (press.size) quoring_rig_send(&press, 0);
    press.size = 0;
}

static void advance(uint64_t us) { SAYS(quoring_rig_run(rig, us, 0), NULL); }
static bool is_on(void) { return quoring_rig_driver(rig) != QUORING_NO_NODE; }
static void power(uint8_t id, bool has_power) { quoring_rig_power(rig, id % NODES, has_power, QUORING_OLD_FIRMWARE); }

/* Gives the test the variables of this board. */
static void enter(uint8_t id) { quoring_rig_node(rig, id % NODES); }

static void send(uint32_t id, uint8_t byte)
{
    press = (quoring_can_frame_t){id, 1, {byte}};
    advance(5 * MS);
}

/* Checks that no pin is on for this long, and that a board is active by then. */
static void stays_off(uint64_t us)
{
    for (uint64_t passed_us = 0; passed_us < us; passed_us += MS) {
        advance(MS);
        CHECK(!is_on());
    }
    CHECK(quoring_rig_holder(rig) != QUORING_NO_NODE);
}

/* Returns the active board of a new machine whose output is on. */
static uint8_t start(uint64_t seed)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .boot = boot};
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000, .keeps_order = true};
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = 2 * MS, .step = step_keypad});
    wanted_steps = 0;
    advance(12 * SECOND);
    SAYS(quoring_rig_hold(rig, 0, QUORING_BEGIN), NULL);
    advance(10 * SECOND);
    send(KEY_ID, START);
    advance(SECOND);
    CHECK(is_on());
    return quoring_rig_holder(rig);
}

/* Leaves this board alone until its output is off. */
static void begin_outage(uint8_t survivor)
{
    power(survivor + 1, false);
    power(survivor + 2, false);
    advance(2 * SECOND);
}

static void end_outage(uint8_t survivor)
{
    advance(10 * SECOND);
    power(survivor + 1, true);
    power(survivor + 2, true);
}

static void check_stop(uint8_t id, int cause)
{
    enter(id);
    CHECK(!ram.state.is_on && quoring_controller_last_stop() == cause);
    send(KEY_ID, START);
    advance(SECOND);
    CHECK(is_on());
}

static void a_stop_in_a_failover_is_obeyed_before_the_successor_drives(uint64_t seed)
{
    uint8_t active = start(seed);
    power(active, false);
    advance(seed * 50 * MS);
    send(KEY_ID, STOP);
    stays_off(3 * SECOND);
    enter(active + 1);
    CHECK(ram.state.stops == 1);
    check_stop(active + 1, QUORING_STOP_NONE);
}

static void a_key_in_an_outage_stops_the_machine(uint64_t seed, uint8_t key)
{
    uint8_t survivor = (uint8_t)(start(seed) + seed);
    begin_outage(survivor);
    send(KEY_ID, key);
    end_outage(survivor);
    stays_off(8 * SECOND);
    check_stop(survivor, QUORING_STOP_LOST_FRAME);
}

static void a_frame_that_may_be_lost_stops_nothing(void)
{
    uint8_t survivor = start(1);
    begin_outage(survivor);
    send(LIGHT_ID, LIGHT);
    end_outage(survivor);
    advance(8 * SECOND);
    enter(survivor);
    CHECK(is_on() && ram.state.stops == 0);
}

static void a_rescue_stops_the_machine(uint64_t seed)
{
    uint8_t survivor = (start(seed) + seed) % NODES;
    begin_outage(survivor);
    for (uint8_t other = 1; other < NODES; other++) quoring_rig_replace(rig, (survivor + other) % NODES);
    advance(20 * SECOND);
    quoring_rig_buttons(rig, survivor, QUORING_BEGIN);
    advance(4 * SECOND);
    quoring_rig_buttons(rig, survivor, 0);
    stays_off(15 * SECOND);
    check_stop(survivor, QUORING_STOP_RESCUE);
}

static void only_the_leader_decides_and_a_step_counts_once(uint64_t seed)
{
    uint8_t active = start(seed);
    wanted_steps = 10;
    advance(SECOND);
    for (uint8_t id = 0; id < NODES; id++) {
        enter(id);
        CHECK(ram.state.steps == 10 && ram.decisions == (id == active ? 10 : 0));
    }
    wanted_steps = 20;
    advance(seed * 7 * MS);
    power(active, false);
    advance(3 * SECOND);
    enter(active + 1);
    CHECK(ram.state.steps == 20 && is_on());
}

static void the_button_of_a_standby_stops_the_machine(void)
{
    uint8_t standby = start(1) + 1;
    enter(standby);
    ram.is_button_pressed = true;
    advance(SECOND);
    enter(standby);
    CHECK(!is_on() && ram.state.stops == 1 && ram.stopping.result == QUORING_OK);
    check_stop(standby, QUORING_STOP_NONE);
}

static void a_button_in_an_outage_stops_the_machine(uint64_t seed)
{
    uint8_t survivor = (uint8_t)(start(seed) + seed);
    begin_outage(survivor);
    enter(survivor);
    ram.is_button_pressed = true;
    end_outage(survivor);
    stays_off(8 * SECOND);
    check_stop(survivor, QUORING_STOP_UNANSWERED_COMMAND);
}

int main(void)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        a_stop_in_a_failover_is_obeyed_before_the_successor_drives(seed);
        a_key_in_an_outage_stops_the_machine(seed, seed % 2 ? STOP : START);
        a_rescue_stops_the_machine(seed);
        only_the_leader_decides_and_a_step_counts_once(seed);
        a_button_in_an_outage_stops_the_machine(seed);
    }
    a_frame_that_may_be_lost_stops_nothing();
    the_button_of_a_standby_stops_the_machine();
    quoring_rig_free(rig);
    return 0;
}

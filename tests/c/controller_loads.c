/* Controllers with several pins and timers: a cold room with a compressor, a heater and a valve. */
#include <string.h>

#include "quoring_controller.h"
#include "quoring_test.h"
#include "quoring_time.h"
#include "world.h"

enum { NODES = 3, STEP_US = 2 * MS, MIN_OFF_US = 3 * SECOND, RELEASE_US = 150 * MS, OPEN_US = 4 * SECOND };
enum { VALVE, HEATER, TIMERS };

typedef struct {
    uint8_t timer, seconds;
} command_t;

static quoring_rig_t *rig;
static bool wants_cold;
static void (*mistake)(quoring_config_t *config);

static struct {
    uint64_t ends_us[TIMERS]; /* the state */
    quoring_pin_t compressor, timed[TIMERS];
    quoring_timer_t timers[TIMERS];
} ram;

static const command_t stop = {.timer = TIMERS};

static size_t apply(void *context, const void *bytes, size_t size, uint8_t *response)
{
    const command_t *command = bytes;
    (void)size, (void)response;
    if (command->timer == stop.timer) memset(context, 0, sizeof ram.ends_us);
    else ((uint64_t *)context)[command->timer] = quoring_entry(quoring_controller_node())->time_us + command->seconds * SECOND;
    return 0;
}

static uint64_t end_of_valve(void *context) { return ((uint64_t *)context)[VALVE]; }
static uint64_t end_of_heater(void *context) { return ((uint64_t *)context)[HEATER]; }

static uint64_t first_end(void *context)
{
    uint64_t valve = end_of_valve(context), heater = end_of_heater(context);
    return valve && (!heater || valve < heater) ? valve : heater;
}

static void remove_ends(void *context, uint64_t time_us)
{
    for (uint64_t *end = context; end < (uint64_t *)context + TIMERS; end++) {
        if (*end <= time_us) *end = 0;
    }
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    quoring_omit_commissioning_and_repair();
    quoring_add_stop_command(&stop, sizeof stop);
    config->cluster = 1;
    config->frame = 128;
    config->election_timeout_us = 500 * MS;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.context = ram.ends_us, .apply = apply, .state = ram.ends_us, .state_size = sizeof ram.ends_us};
    ram.compressor = (quoring_pin_t){.release_us = RELEASE_US, .min_off_us = MIN_OFF_US};
    ram.timers[VALVE].deadline = end_of_valve;
    ram.timers[HEATER].deadline = end_of_heater;
    quoring_add_pin(&ram.compressor);
    for (int timer = 0; timer < TIMERS; timer++) {
        ram.timed[timer].release_us = QUORING_INSTANT_RELEASE;
        quoring_add_pin(&ram.timed[timer]);
        quoring_add_timer(&ram.timers[timer]);
    }
    quoring_add_pin(&ram.compressor); /* a second call has no effect */
    if (mistake) mistake(config);
    else quoring_add_time(config, &(quoring_time_t){{sizeof(quoring_time_t)}, first_end, remove_ends, true, NULL});
}

static void control(uint64_t now_us)
{
    (void)now_us;
    quoring_controller_drive_pin(UINT64_MAX);
    if (wants_cold) quoring_pin_drive(&ram.compressor, UINT64_MAX);
    for (int timer = 0; timer < TIMERS; timer++) quoring_pin_drive(&ram.timed[timer], ram.timers[timer].end_us);
}

static void advance(uint64_t us) { SAYS(quoring_rig_run(rig, us, 0), NULL); }
static void power(uint8_t id, bool is_on) { quoring_rig_power(rig, id, is_on, QUORING_OLD_FIRMWARE); }
static bool is_on(const quoring_pin_t *pin) { return quoring_rig_pin_driver(rig, pin) != QUORING_NO_NODE; }

static void create(uint64_t seed)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .boot = boot};
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = 250000, .keeps_order = true};
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    wants_cold = true;
}

static uint8_t start(uint64_t seed)
{
    create(seed);
    advance(10 * SECOND + seed * 7 * MS);
    return quoring_rig_holder(rig);
}

/* Runs until a pin has this level, and returns how long that took. */
static uint64_t time_until(const quoring_pin_t *pin, bool level)
{
    uint64_t passed_us = 0;
    for (; is_on(pin) != level; passed_us += STEP_US) {
        CHECK(passed_us < 20 * SECOND);
        advance(STEP_US);
    }
    return passed_us;
}

static void start_timer(uint8_t timer, uint8_t seconds)
{
    CHECK(quoring_submit(quoring_rig_node(rig, quoring_rig_holder(rig)), &(command_t){timer, seconds}, sizeof(command_t)) > 0);
    CHECK(time_until(&ram.timed[timer], true) < 200 * MS);
}

/* ---- Pins ------------------------------------------------------------------------------------ */

static void each_pin_is_driven_separately_and_only_by_the_active_board(void)
{
    uint8_t active = start(1);
    CHECK(quoring_rig_pin_driver(rig, NULL) == active && quoring_rig_pin_driver(rig, &ram.compressor) == active);
    CHECK(!is_on(&ram.timed[VALVE]) && !is_on(&ram.timed[HEATER]));
    for (uint8_t id = 0; id < NODES; id++) {
        quoring_rig_node(rig, id);
        CHECK(quoring_pin_is_on(&ram.compressor) == (id == active) && !quoring_pin_is_on(&ram.timed[VALVE]));
        CHECK(!quoring_pin_is_on(&(quoring_pin_t){0}));
    }
    wants_cold = false;
    CHECK(time_until(&ram.compressor, false) <= QUORING_CYCLE_US + STEP_US && is_on(NULL));
    wants_cold = true;
    uint64_t off_us = time_until(&ram.compressor, true);
    CHECK(off_us + STEP_US >= RELEASE_US + MIN_OFF_US && off_us <= RELEASE_US + MIN_OFF_US + 50 * MS);
}

static void each_pin_of_a_hung_board_ends_its_release_time_before_the_lease(uint64_t seed)
{
    uint8_t active = start(seed);
    quoring_rig_hang(rig, active, true);
    time_until(&ram.compressor, false);
    uint64_t later_us = time_until(NULL, false);
    CHECK(later_us + STEP_US >= RELEASE_US && later_us <= RELEASE_US + STEP_US);
    time_until(NULL, true);
    CHECK(quoring_rig_pin_driver(rig, NULL) != active);
}

static void the_minimum_off_time_holds_across_a_failover(uint64_t seed)
{
    uint8_t active = start(seed);
    power(active, false);
    uint64_t gap_us = time_until(NULL, true);
    CHECK(gap_us < MIN_OFF_US);
    uint64_t off_us = gap_us + time_until(&ram.compressor, true);
    CHECK(off_us >= RELEASE_US + MIN_OFF_US && off_us <= gap_us + RELEASE_US + MIN_OFF_US + 50 * MS);
}

static void the_minimum_off_time_holds_with_all_faults(uint64_t seed)
{
    start(seed);
    start_timer(HEATER, 20);
    uint64_t last_on_us = quoring_rig_time_us(rig);
    for (int step = 0; step < 6000; step++) {
        SAYS(quoring_rig_run(rig, 10 * MS, QUORING_FAULT_POWER | QUORING_FAULT_PLUG | QUORING_FAULT_HANG | QUORING_FAULT_DRIFT), NULL);
        if (!is_on(&ram.compressor)) continue;
        uint64_t off_us = quoring_rig_time_us(rig) - last_on_us;
        CHECK(off_us == 10 * MS || off_us >= RELEASE_US + MIN_OFF_US);
        last_on_us += off_us;
    }
    SAYS(quoring_rig_finish(rig), NULL);
}

/* The test calls the port's function behind the controller's back. */
static void the_simulator_finds_a_split_brain_on_an_added_pin(void)
{
    uint8_t active = start(1), standby = (uint8_t)((active + 1) % NODES);
    quoring_rig_node(rig, standby);
    ram.compressor.drive_until(quoring_rig_now_us() + SECOND);
    SAYS(quoring_rig_run(rig, SECOND, 0), "drive the output at once");
}

/* ---- Timers ---------------------------------------------------------------------------------- */

static void each_timer_ends_its_own_pin_even_across_a_failover(uint64_t seed)
{
    uint8_t active = start(seed);
    start_timer(HEATER, 8);
    uint64_t begin_us = quoring_rig_time_us(rig);
    start_timer(VALVE, 2);
    uint64_t open_us = time_until(&ram.timed[VALVE], false);
    CHECK(open_us <= 2 * SECOND && open_us > 1700 * MS && is_on(&ram.timed[HEATER]));
    power(active, false);
    time_until(&ram.timed[HEATER], true);
    time_until(&ram.timed[HEATER], false);
    uint64_t heated_us = quoring_rig_time_us(rig) - begin_us;
    CHECK(heated_us <= 8 * SECOND && heated_us > 7700 * MS);
}

/* After the blackout, the heater's deadline passes, and the valve's becomes the earliest one. */
static void a_second_timer_does_not_reopen_the_valve_after_a_blackout(uint64_t seed)
{
    start(seed);
    start_timer(VALVE, 20);
    start_timer(HEATER, 6);
    for (uint8_t id = 0; id < NODES; id++) power(id, false);
    advance(60 * SECOND);
    for (uint8_t id = 0; id < NODES; id++) power(id, true);
    bool was_earliest = false;
    for (int step = 0; step < 3000; step++) {
        advance(10 * MS);
        CHECK(!is_on(&ram.timed[VALVE]) && !is_on(&ram.timed[HEATER]));
        was_earliest |= is_on(NULL) && ram.ends_us[VALVE] && !ram.ends_us[HEATER];
    }
    CHECK(was_earliest);
    start_timer(VALVE, 1);
}

static void a_board_whose_timer_runs_takes_over(uint64_t seed)
{
    uint8_t active = start(seed), restarted = (uint8_t)((active + 1 + seed % 2) % NODES);
    start_timer(VALVE, 30);
    power(restarted, true);
    advance(3 * SECOND);
    power(active, false);
    CHECK(time_until(&ram.timed[VALVE], true) < 2 * SECOND);
}

static void all_boards_know_the_time_that_a_deadline_has_left(void)
{
    start(1);
    start_timer(VALVE, 10);
    advance(OPEN_US);
    for (uint8_t id = 0; id < NODES; id++) {
        quoring_t *node = quoring_rig_node(rig, id);
        uint64_t left_us = ram.ends_us[VALVE] - quoring_cluster_time(node, quoring_rig_now_us());
        CHECK(left_us > 10 * SECOND - OPEN_US - 200 * MS && left_us < 10 * SECOND - OPEN_US + 200 * MS);
    }
    CHECK(quoring_cluster_time(NULL, 0) == 0);
}

/* ---- Mistakes -------------------------------------------------------------------------------- */

static void omit_time(quoring_config_t *config) { (void)config; }
static void omit_drift(quoring_config_t *config) { config->lease_drift_ppm = 0; }

static void a_mistake_is_named(void (*tested)(quoring_config_t *), const char *words)
{
    mistake = tested;
    create(1);
    SAYS(quoring_rig_run(rig, SECOND, 0), words);
    mistake = NULL;
}

int main(void)
{
    each_pin_is_driven_separately_and_only_by_the_active_board();
    for (uint64_t seed = 1; seed <= 4; seed++) {
        each_pin_of_a_hung_board_ends_its_release_time_before_the_lease(seed);
        the_minimum_off_time_holds_across_a_failover(seed);
        the_minimum_off_time_holds_with_all_faults(seed);
        each_timer_ends_its_own_pin_even_across_a_failover(seed);
        a_second_timer_does_not_reopen_the_valve_after_a_blackout(seed);
        a_board_whose_timer_runs_takes_over(seed);
    }
    the_simulator_finds_a_split_brain_on_an_added_pin();
    all_boards_know_the_time_that_a_deadline_has_left();
    a_mistake_is_named(omit_time, "quoring_add_time()");
    a_mistake_is_named(omit_drift, "a pin needs `lease_drift_ppm`");
    quoring_rig_free(rig);
    return 0;
}

/* Controllers beside real devices: a drive that sends its status only while it is commanded, and a
 * horn on the pin. */
#include <string.h>

#include "quoring_controller.h"
#include "quoring_test.h"
#include "world.h"

enum { NODES = 3, DRIVE = NODES, STATUS_ID = 0x182, SPEED_ID = 0x202, FIRST_ID = 0x680 };

typedef struct {
    uint32_t input_timeout_us, erase_us, timeout_us, status_id, health_id, control_us;
    bool is_monitored, only_answers, has_own_bus;
    void (*drive)(uint64_t now_us);
    uint32_t margin_us;
    bool has_dead_gauge;
} product_t;

static void drive_pin(uint64_t now_us) { (void)now_us, quoring_controller_drive_pin(UINT64_MAX); }

static const product_t FAN = {500 * MS, 40 * MS, 500 * MS, STATUS_ID, 0, 0, false, false, false, drive_pin, 0, false};

static quoring_rig_t *rig;
static product_t product;
static uint64_t commanded_until_us, timer_end_us;
static unsigned speeds, alarms, short_leases;

static struct {
    uint32_t state;
    quoring_input_t status, gauge;
    quoring_output_t speed;
    quoring_command_t counting;
    uint64_t next_command_us, last_cycle_us, erased_us;
} ram;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    ram.state++;
    return 0;
}

/* With a bus of its own, the drive gets no output, so that only the input shows a broken stub. */
static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->cluster = 1;
    config->frame = 128;
    config->election_timeout_us = product.timeout_us;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &ram.state, .state_size = sizeof ram.state};
    ram.status = (quoring_input_t){.id = product.status_id, .size = 1, .bus = product.has_own_bus, .timeout_us = product.input_timeout_us};
    ram.speed = (quoring_output_t){.id = SPEED_ID, .size = 1, .period_us = 50 * MS};
    (product.is_monitored ? quoring_add_monitored_input : quoring_add_input)(&ram.status);
    ram.gauge = (quoring_input_t){.id = 0x190, .timeout_us = SECOND};
    if (product.has_dead_gauge) quoring_add_monitored_input(&ram.gauge);
    quoring_add_output(&ram.speed);
    quoring_omit_stop_command();
    if (product.health_id) quoring_add_service(product.health_id, 0);
    else quoring_omit_commissioning_and_repair();
}

static void control(uint64_t now_us)
{
    static const uint8_t command[32];
    product.drive(now_us);
    if (product.erase_us && now_us - ram.last_cycle_us >= product.erase_us) ram.erased_us += now_us - ram.last_cycle_us;
    ram.last_cycle_us = now_us;
    quoring_rig_spend(product.control_us);
    alarms += ram.status.is_missing;
    if (!quoring_controller_drives() || now_us < ram.next_command_us) return;
    if (quoring_controller_submit(&ram.counting, command, sizeof command)) ram.next_command_us = now_us + 200 * MS;
}

static void step_drive(void *context, uint64_t now_us)
{
    (void)context;
    if (!product.only_answers || now_us < commanded_until_us) quoring_rig_send(&(quoring_can_frame_t){product.status_id, 1, {0}}, 0);
}

static void hear_in_drive(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags;
    if (frame->id != SPEED_ID) return;
    commanded_until_us = now_us + 100 * MS;
    speeds++;
}

static void advance(uint64_t us) { SAYS(quoring_rig_run(rig, us, 0), NULL); }

/* Runs for this long, and returns the time in which the horn is off. */
static uint64_t off_within(uint64_t us)
{
    uint64_t off_us = 0;
    for (uint64_t passed_us = 0; passed_us < us; passed_us += 2 * MS) {
        advance(2 * MS);
        off_us += quoring_rig_driver(rig) == QUORING_NO_NODE ? 2 * MS : 0;
    }
    return off_us;
}

static void create(product_t tested, uint64_t seed)
{
    product = tested;
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .erase_us = product.erase_us, .boot = boot};
    config.can = config.second_can = (quoring_can_t){.first_id = FIRST_ID, .bit_rate = 250000, .keeps_order = true};
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    quoring_rig_add_device_on(rig, product.has_own_bus, &(quoring_rig_device_t){NULL, 100 * MS, NULL, step_drive, hear_in_drive});
    commanded_until_us = 0;
}

static uint8_t start(product_t tested, uint64_t seed)
{
    create(tested, seed);
    advance(20 * product.timeout_us + seed * 7 * MS);
    return quoring_rig_holder(rig);
}

static const char *text_on(uint8_t id)
{
    static char text[512];
    quoring_rig_node(rig, id);
    quoring_controller_waits_for(text, sizeof text);
    return text;
}

static void power(uint8_t id, bool is_on) { quoring_rig_power(rig, id, is_on, QUORING_OLD_FIRMWARE); }

/* Cuts the input of the active board, and returns the output gap. */
static uint64_t gap_after_lost_input(void)
{
    uint8_t active = quoring_rig_holder(rig);
    quoring_rig_link(rig, QUORING_SECOND_LINK, active, QUORING_LINK_CUT);
    uint64_t off_us = off_within(3 * SECOND);
    CHECK(quoring_rig_driver(rig) != active && quoring_rig_driver(rig) != QUORING_NO_NODE);
    return off_us;
}

/* A failover would take more than 400 ms. */
static void a_lost_input_costs_only_a_handover(bool is_monitored, uint64_t seed)
{
    product_t tested = FAN;
    tested.has_own_bus = true;
    tested.is_monitored = is_monitored;
    start(tested, seed);
    CHECK(gap_after_lost_input() <= (is_monitored ? 100 : 200) * MS);
}

static void a_dead_sensor_does_not_keep_the_output_on_a_board_that_misses_another_one(uint64_t seed)
{
    product_t tested = FAN;
    tested.has_own_bus = tested.is_monitored = tested.has_dead_gauge = true;
    tested.health_id = 0x330;
    create(tested, seed);
    advance(5 * SECOND);
    SAYS(quoring_rig_hold(rig, 0, QUORING_BEGIN), NULL);
    advance(10 * SECOND);
    CHECK(gap_after_lost_input() <= 100 * MS && off_within(10 * SECOND) == 0);
}

/* ---- Products that use the lease themselves -------------------------------------------------- */

uint32_t quoring_port_margin_us(void) { return product.margin_us; }

static uint64_t lease_end(void) { return quoring_drive_end(quoring_controller_node()); }

static void drive_until_margin(uint64_t now_us)
{
    uint64_t end_us = lease_end();
    if (end_us > now_us + product.margin_us) quoring_controller_drive_pin(end_us - product.margin_us);
}

static void drive_while_margin_is_left(uint64_t now_us)
{
    uint64_t end_us = lease_end();
    if (end_us > now_us + product.margin_us) quoring_controller_drive_pin(end_us);
    else short_leases += end_us > now_us;
}

static void drive_while_lease_holds_ahead(uint64_t now_us)
{
    if (quoring_may_drive(quoring_controller_node(), now_us + product.margin_us)) drive_pin(now_us);
}

static void drive_while_token_holds_ahead(uint64_t now_us)
{
    if (quoring_drive_token(quoring_controller_node(), now_us + product.margin_us)) drive_pin(now_us);
}

static void drive_until_timer(uint64_t now_us)
{
    uint64_t end_us = lease_end();
    (void)now_us, quoring_controller_drive_pin(timer_end_us < end_us ? timer_end_us : end_us);
}

static void (*const WITH_MARGIN[])(uint64_t) = {drive_until_margin, drive_while_margin_is_left, drive_while_lease_holds_ahead,
                                                drive_while_token_holds_ahead};

/* A full lease has 800 to 900 ms left, and one that ends with the inputs 350 to 450 ms. */
static void start_with_margin(void (*drive)(uint64_t), uint32_t margin_us, uint32_t input_timeout_us)
{
    start((product_t){input_timeout_us, 5 * MS, SECOND, STATUS_ID, .has_own_bus = true, .drive = drive, .margin_us = margin_us}, 1);
}

static void a_margin_never_switches_the_pin_off_without_a_fault(void (*drive)(uint64_t), uint32_t margin_us, uint32_t input_timeout_us)
{
    start_with_margin(drive, margin_us, input_timeout_us);
    CHECK(off_within(3 * SECOND) == 0);
    CHECK(gap_after_lost_input() <= 1100 * MS);
}

static void a_product_that_checks_the_remaining_lease_always_finds_its_margin(void)
{
    start_with_margin(drive_while_margin_is_left, 400 * MS, 250 * MS);
    advance(4 * SECOND);
    short_leases = 0;
    advance(10 * SECOND);
    CHECK(short_leases == 0);
}

/* With a full lease, the gap would be more than 700 ms. */
static void a_product_that_subtracts_nothing_keeps_the_short_gap(void (*drive)(uint64_t))
{
    start_with_margin(drive, 0, 250 * MS);
    CHECK(gap_after_lost_input() <= 350 * MS);
}

static void a_timer_that_has_ended_the_pin_does_not_lengthen_later_gaps(void)
{
    timer_end_us = 0;
    start_with_margin(drive_until_timer, 0, 250 * MS);
    timer_end_us = UINT64_MAX;
    advance(3 * SECOND);
    CHECK(gap_after_lost_input() <= 350 * MS);
}

/* ---- Other faults ---------------------------------------------------------------------------- */

static void a_board_is_fit_as_soon_as_its_bus_works(uint64_t seed)
{
    start(FAN, seed);
    quoring_rig_link(rig, QUORING_FIRST_LINK, QUORING_NO_NODE, QUORING_LINK_SHORTED);
    advance(1500 * MS + seed * 37 * MS);
    quoring_rig_link(rig, QUORING_FIRST_LINK, QUORING_NO_NODE, QUORING_LINK_WORKS);
    advance(250 * MS);
    for (uint8_t id = 0; id < NODES; id++) CHECK(!strstr(text_on(id), "this board"));
}

static void an_erase_longer_than_the_timeout_of_an_input_costs_no_gap(uint64_t seed)
{
    product_t tested = FAN;
    tested.input_timeout_us = 300 * MS;
    tested.erase_us = 400 * MS;
    tested.timeout_us = 2300 * MS;
    start(tested, seed);
    alarms = 0;
    CHECK(off_within(40 * SECOND) == 0 && alarms == 0);
    uint8_t active = quoring_rig_holder(rig);
    quoring_rig_node(rig, active);
    ram.erased_us = 0;
    power(DRIVE, false);
    uint64_t on_us = tested.timeout_us - off_within(tested.timeout_us);
    quoring_rig_node(rig, active);
    CHECK(quoring_rig_driver(rig) == QUORING_NO_NODE && on_us <= tested.input_timeout_us + ram.erased_us + QUORING_CYCLE_US);
    CHECK(on_us <= tested.input_timeout_us + 2 * tested.erase_us + QUORING_CYCLE_US); /* a snapshot erases two pages */
}

static void a_drive_that_only_answers_runs_again_and_never_silences_the_horn(uint64_t seed)
{
    product_t tested = FAN;
    tested.is_monitored = tested.only_answers = true;
    start(tested, seed);
    power(0, false);
    power(1, false);
    advance(3 * SECOND);
    power(0, true);
    power(1, true);
    advance(3 * SECOND);
    speeds = 0;
    CHECK(off_within(SECOND) == 0 && speeds > 15 && !text_on(2)[0]);

    power(DRIVE, false);
    alarms = 0;
    CHECK(off_within(5 * SECOND) == 0 && alarms > 0);
    for (uint8_t id = 0; id < NODES; id++) SAYS(text_on(id), "the monitored input 0x182 on the first bus is missing");
    power(DRIVE, true);
    CHECK(off_within(5 * SECOND) == 0 && !text_on(2)[0]);
}

static void a_control_that_takes_time_misses_no_input(uint32_t control_us)
{
    product_t tested = FAN;
    tested.control_us = control_us;
    start(tested, 1);
    alarms = 0;
    advance(5 * SECOND);
    CHECK(alarms == 0 && !strstr(text_on(0), "`control` is too slow") == (control_us <= QUORING_CYCLE_US));
}

static void identifiers_of_the_cluster_are_refused(void)
{
    product_t tested = FAN;
    tested.status_id = FIRST_ID + 31;
    tested.has_own_bus = true;
    create(tested, 1);
    SAYS(quoring_rig_run(rig, SECOND, 0), "the frame 0x69F on the second bus matches frames of the cluster");
    tested.status_id = FIRST_ID + 32;
    CHECK(start(tested, 1) != QUORING_NO_NODE && !text_on(0)[0]);

    for (tested.health_id = FIRST_ID - 16; tested.health_id <= FIRST_ID + 48; tested.health_id += 16) {
        tested.status_id = STATUS_ID;
        create(tested, 1);
        bool is_apart = tested.health_id == FIRST_ID - 16 || tested.health_id == FIRST_ID + 48;
        SAYS(quoring_rig_run(rig, SECOND, 0), is_apart ? NULL : "do not overlap those of the cluster");
    }
}

int main(void)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        a_lost_input_costs_only_a_handover(false, seed);
        a_lost_input_costs_only_a_handover(true, seed);
        a_dead_sensor_does_not_keep_the_output_on_a_board_that_misses_another_one(seed);
        a_board_is_fit_as_soon_as_its_bus_works(seed);
        a_drive_that_only_answers_runs_again_and_never_silences_the_horn(seed);
        an_erase_longer_than_the_timeout_of_an_input_costs_no_gap(seed);
    }
    for (size_t way = 0; way < sizeof WITH_MARGIN / sizeof *WITH_MARGIN; way++) {
        a_margin_never_switches_the_pin_off_without_a_fault(WITH_MARGIN[way], 400 * MS, 250 * MS);
        a_product_that_subtracts_nothing_keeps_the_short_gap(WITH_MARGIN[way]);
    }
    a_product_that_checks_the_remaining_lease_always_finds_its_margin();
    a_product_that_subtracts_nothing_keeps_the_short_gap(drive_pin);
    a_timer_that_has_ended_the_pin_does_not_lengthen_later_gaps();
    a_control_that_takes_time_misses_no_input(5 * MS);
    a_control_that_takes_time_misses_no_input(30 * MS);
    identifiers_of_the_cluster_are_refused();
    quoring_rig_free(rig);
    return 0;
}

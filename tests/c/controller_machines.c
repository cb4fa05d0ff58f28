/* Whole machines of controllers in the simulator, and how it reports their bugs. The product has
 * one actuator on each of two buses, and each actuator sends its status. */
#include <string.h>

#include "quoring_controller.h"
#include "quoring_test.h"
#include "quoring_witness.h"
#include "world.h"

enum { BUSES = 2, STATUS_ID = 0x181, ORDER_ID = 0x202, HEALTH_ID = 0x330, REASON_ID = 0x338 };
enum { PATIENCE_US = 3 * SECOND }; /* an actuator stops when it has had no order for this long */

typedef enum { NONE, WRONG_JUMPER, CLEARS_CONFIG, FEWER_NODES, NO_PERIOD, UNNAMED_INPUT, UNNAMED_COMMAND, SMALL_LOG } mistake_t;

typedef struct {
    uint8_t nodes; /* 0 for 3 */
    uint32_t cluster, timeout_us;
    bool has_fram, has_witness, has_pin, goes_on;
    mistake_t mistake;
} product_t;

static quoring_rig_t *rig;
static product_t product;

static struct {
    uint32_t speed; /* the state */
    quoring_input_t statuses[BUSES];
    quoring_output_t orders[BUSES];
    quoring_command_t setting;
} ram;

static quoring_input_t unnamed_input = {.id = 1, .timeout_us = SECOND};
static quoring_command_t unnamed_command;

typedef struct {
    uint8_t id;
    uint8_t speed;
    unsigned stops;
    uint64_t timeout_us;
    uint8_t reasons[8][8], health[8][8]; /* the last frame of each board */
} actuator_t;

static actuator_t actuators[BUSES];
static uint32_t wanted_speed;
static uint32_t clusters[8];
static const quoring_config_t *configs[8];
static unsigned boots;

/* ---- The product ----------------------------------------------------------------------------- */

static const uint8_t standstill[sizeof ram.speed] = {0};

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)response;
    memcpy(context, command, size);
    return 0;
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    (void)size;
    if (offset == 0) memcpy(bytes, context, sizeof ram.speed);
    return offset == 0 ? sizeof ram.speed : 0;
}

static int refuse(void *context, size_t offset, const void *bytes, size_t size)
{
    (void)context, (void)offset, (void)bytes, (void)size;
    return -1;
}

static void make_mistake(uint8_t id, quoring_config_t *config)
{
    if (product.mistake == WRONG_JUMPER && id == 1) config->id = 2;
    if (product.mistake == CLEARS_CONFIG) *config = (quoring_config_t){.size = sizeof *config, .nodes = 3};
    if (product.mistake == FEWER_NODES) config->nodes = 2;
    if (product.mistake == NO_PERIOD) ram.orders[1].period_us = 0;
    if (product.mistake == UNNAMED_INPUT) quoring_add_input(&unnamed_input);
    if (product.mistake == SMALL_LOG && id == 2) config->flash.log_pages = 3;
}

/* The new firmware halts when it gets a snapshot. */
static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context;
    boots++;
    configs[id] = config;
    config->cluster = product.cluster;
    config->election_timeout_us = product.has_witness ? SECOND : product.timeout_us;
    config->frame = 128;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.context = &ram.speed, .apply = apply, .state = &ram.speed, .state_size = sizeof ram.speed};
    if (firmware == QUORING_NEW_FIRMWARE) config->app = (quoring_app_t){&ram.speed, apply, NULL, 0, save, refuse};
    if (product.has_fram) config->flash = (quoring_flash_t){.page_size = 1024, .word_size = 1, .log_pages = 8, .snapshot_pages = 1, .overwrites = true};
    if (product.has_witness) quoring_add_witness(config, &(quoring_witness_option_t){{sizeof(quoring_witness_option_t)}, 2});
    for (uint8_t bus = 0; bus < BUSES && !product.has_pin; bus++) {
        ram.statuses[bus] = (quoring_input_t){.id = STATUS_ID, .size = 1, .bus = bus, .timeout_us = 500 * MS};
        ram.orders[bus] = (quoring_output_t){.id = ORDER_ID, .size = 1, .bus = bus, .period_us = 100 * MS};
        quoring_add_input(&ram.statuses[bus]);
        quoring_add_output(&ram.orders[bus]);
    }
    quoring_add_stop_command(standstill, sizeof standstill);
    quoring_add_service(HEALTH_ID, 0);
    make_mistake(id, config);
}

static void started(void *context, uint8_t id, quoring_t *node)
{
    (void)context, (void)node;
    clusters[id] = configs[id]->cluster;
}

static void control(uint64_t now_us)
{
    (void)now_us;
    quoring_command_t *place = product.mistake == UNNAMED_COMMAND ? &unnamed_command : &ram.setting;
    if (ram.speed != wanted_speed) quoring_controller_submit(place, &wanted_speed, sizeof wanted_speed);
    for (uint8_t bus = 0; bus < BUSES; bus++) ram.orders[bus].data[0] = (uint8_t)(ram.speed * (bus + 1));
    if (product.has_pin && ram.speed) quoring_controller_drive_pin(UINT64_MAX);
}

/* ---- The machine ----------------------------------------------------------------------------- */

static void step_actuator(void *context, uint64_t now_us)
{
    actuator_t *actuator = context;
    if (actuator->speed && now_us >= actuator->timeout_us) {
        actuator->speed = 0;
        actuator->stops++;
    }
    quoring_rig_send(&(quoring_can_frame_t){STATUS_ID, 1, {(uint8_t)(100 + (actuator - actuators))}}, 0);
}

static void start_actuator(void *context, uint32_t random)
{
    (void)random;
    ((actuator_t *)context)->speed = 0;
}

static void hear_in_actuator(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)flags;
    actuator_t *actuator = context;
    if (frame->id - REASON_ID < 8) memcpy(actuator->reasons[frame->id - REASON_ID], frame->data, 8);
    if (frame->id - HEALTH_ID < 8) memcpy(actuator->health[frame->id - HEALTH_ID], frame->data, 8);
    if (frame->id == STATUS_ID) quoring_rig_fail("a device hears the other bus.");
    if (frame->id != ORDER_ID) return;
    quoring_rig_origin_t origin = quoring_rig_origin();
    if (origin.token == 0 || origin.late_us > 0) quoring_rig_fail("an actuator has got a frame without a lease.");
    actuator->speed = frame->data[0];
    actuator->timeout_us = now_us + PATIENCE_US;
}

static void new_machine(product_t new_product, uint64_t seed)
{
    product = new_product;
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = product.nodes ? product.nodes : 3, .boot = boot,
                                   .started = started, .goes_on_after_halt = product.goes_on};
    config.can = config.second_can = (quoring_can_t){.first_id = 0x680, .bit_rate = 250000, .keeps_order = true};
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    memset(actuators, 0, sizeof actuators);
    memset(clusters, 0, sizeof clusters);
    for (uint8_t bus = 0; bus < BUSES; bus++) {
        const quoring_rig_device_t device = {&actuators[bus], 100 * MS, start_actuator, step_actuator, hear_in_actuator};
        actuators[bus].id = quoring_rig_add_device_on(rig, bus, &device);
    }
    wanted_speed = 10;
    boots = 0;
}

#define RUN(seconds) SAYS(quoring_rig_run(rig, (uint64_t)(seconds) * SECOND, 0), NULL)
#define HOLD(id, button) SAYS(quoring_rig_hold(rig, id, button), NULL)

static bool both_run(void) { return actuators[0].speed == wanted_speed && actuators[1].speed == 2 * wanted_speed; }

static quoring_status_t status_on(uint8_t id)
{
    quoring_status_t status = {.leader = QUORING_NO_NODE};
    quoring_status(quoring_rig_node(rig, id), &status);
    return status;
}

static const char *text_on(uint8_t id)
{
    static char text[256];
    quoring_rig_node(rig, id);
    quoring_controller_waits_for(text, sizeof text);
    return text;
}

static bool is_whole(void)
{
    uint8_t active = quoring_rig_driver(rig);
    uint32_t all = (1u << (product.nodes ? product.nodes : 3)) - 1;
    return active != QUORING_NO_NODE && status_on(active).voters == all && status_on(active).tolerates_failure;
}

static void commission(product_t new_product, uint64_t seed)
{
    new_machine(new_product, seed);
    RUN(5);
    HOLD(0, QUORING_BEGIN);
    RUN(10);
    CHECK(is_whole() && (product.has_pin || both_run()));
}

static void power(uint8_t id, bool is_on) { quoring_rig_power(rig, id, is_on, QUORING_OLD_FIRMWARE); }

/* ---- Two buses ------------------------------------------------------------------------------- */

static void the_active_node_reaches_both_actuators(uint8_t bus)
{
    commission((product_t){0}, 1);
    uint8_t active = quoring_rig_driver(rig);
    quoring_rig_node(rig, active);
    CHECK(ram.statuses[0].data[0] == 100 && ram.statuses[1].data[0] == 101);
    quoring_rig_link(rig, bus, active, QUORING_LINK_CUT);
    RUN(8);
    CHECK(quoring_rig_driver(rig) != active && both_run() && actuators[bus].stops == 0);
    SAYS(text_on(active), bus ? "cannot send the output 0x202 on the second bus" : "cannot send the output 0x202 on the first bus");
    const uint8_t reason[8] = {1, QUORING_REASON_OUTPUT, bus, 0, 0x02, 0x02};
    CHECK(memcmp(actuators[!bus].reasons[active], reason, sizeof reason) == 0);
    quoring_rig_link(rig, bus, active, QUORING_LINK_WORKS);

    power(actuators[bus].id, false);
    RUN(8);
    CHECK(quoring_rig_driver(rig) == QUORING_NO_NODE && actuators[!bus].speed == 0);
    SAYS(text_on(active), bus ? "input 0x181 on the second bus" : "input 0x181 on the first bus");
    SAYS(quoring_rig_finish(rig), NULL);
    CHECK(both_run());
}

static void a_product_survives_the_field(product_t tested, uint64_t seed)
{
    commission(tested, seed);
    for (int round = 0; round < 20; round++) {
        wanted_speed++;
        SAYS(quoring_rig_run(rig, 2 * SECOND, QUORING_FAULT_FIELD & ~QUORING_FAULT_FIRMWARE), NULL);
    }
    SAYS(quoring_rig_finish(rig), NULL);
    RUN(2);
    CHECK(is_whole() && (product.has_pin || both_run()));
}

static void the_availability_check_covers_controllers(void)
{
    commission((product_t){.has_pin = true}, 1);
    quoring_rig_judge(rig, 4 * SECOND, QUORING_NO_NODE, NULL);
    uint8_t active = quoring_rig_driver(rig);
    quoring_rig_sensor(rig, active, false);
    RUN(8);
    CHECK(quoring_rig_driver(rig) != active);
    power(quoring_rig_driver(rig), false);
    RUN(8);
    quoring_rig_verdict_t verdict = quoring_rig_verdict(rig);
    SAYS(verdict.failure, NULL);
    CHECK(verdict.gaps == 2);
    wanted_speed = 0;
    RUN(1);
    CHECK(quoring_rig_driver(rig) == QUORING_NO_NODE);
    SAYS(quoring_rig_finish(rig), NULL);
}

/* ---- The service ----------------------------------------------------------------------------- */

static void the_last_board_rescues(product_t tested)
{
    commission(tested, 2);
    uint8_t nodes = product.nodes ? product.nodes : 3;
    uint32_t cluster = clusters[1];
    CHECK(cluster && (!product.cluster || cluster == product.cluster));
    for (uint8_t id = 0; id < nodes; id++) {
        if (id != 1) power(id, false);
    }
    RUN(5);
    for (uint8_t id = 0; id < nodes; id++) {
        if (id != 1) quoring_rig_replace(rig, id);
    }
    RUN(20);
    CHECK(quoring_rig_driver(rig) == QUORING_NO_NODE);
    SAYS(text_on(1), "have lost their logs");
    HOLD(1, QUORING_BEGIN);
    RUN(10);
    CHECK(is_whole() && both_run() && clusters[0] == cluster);

    quoring_rig_plug(rig, 0, false);
    RUN(12);
    HOLD(0, QUORING_ERASE);
    CHECK(status_on(0).last == 0 && (quoring_rig_node(rig, 0) != NULL) == (product.cluster != 0));
    quoring_rig_plug(rig, 0, true);
    SAYS(quoring_rig_finish(rig), NULL);
}

/* This is a known limit. The spares get entries if they come while the last board still leads. */
static void spares_with_a_part_of_the_old_log_join_after_erase(void)
{
    commission((product_t){.cluster = 5, .timeout_us = SECOND}, 2);
    uint8_t last = quoring_rig_driver(rig);
    for (uint8_t turn = 1; turn < 3; turn++) quoring_rig_replace(rig, (last + turn) % 3);
    RUN(20);
    HOLD(last, QUORING_BEGIN);
    RUN(20);
    CHECK(both_run() && !is_whole());
    for (uint8_t turn = 1; turn < 3; turn++) {
        quoring_rig_plug(rig, (last + turn) % 3, false);
        HOLD((last + turn) % 3, QUORING_ERASE);
        quoring_rig_plug(rig, (last + turn) % 3, true);
    }
    RUN(10);
    CHECK(is_whole());
}

static void each_machine_gets_its_own_id(void)
{
    commission((product_t){0}, 1);
    uint32_t first = clusters[0];
    commission((product_t){0}, 2);
    CHECK(clusters[0] != first && clusters[1] == clusters[0] && clusters[2] == clusters[0]);
}

static void only_board_0_begins_and_only_beside_all_others(void)
{
    new_machine((product_t){0}, 1);
    RUN(5);
    HOLD(1, QUORING_BEGIN);
    power(2, false);
    HOLD(0, QUORING_BEGIN);
    power(2, true);
    RUN(10);
    CHECK(!clusters[0] && !clusters[1] && !clusters[2]);
    quoring_rig_node(rig, 0);
    quoring_controller_press(QUORING_BEGIN);
    RUN(10);
    CHECK(is_whole());
}

static void a_first_start_that_was_interrupted_needs_the_button_again(void)
{
    new_machine((product_t){0}, 1);
    RUN(5);
    HOLD(0, QUORING_BEGIN);
    power(2, false);
    RUN(30);
    power(2, true);
    RUN(20);
    CHECK(clusters[1] && status_on(0).last == 0);
    HOLD(0, QUORING_BEGIN);
    RUN(10);
    CHECK(is_whole());
}

static void a_first_start_leaves_no_last_cause(product_t new_product)
{
    enum { LAST_CAUSE = 5 };
    commission(new_product, 1);
    RUN(5);
    for (uint8_t id = 0; id < (product.nodes ? product.nodes : 3); id++) {
        CHECK(actuators[0].health[id][0] != 0);
        EXPECT(actuators[0].health[id][LAST_CAUSE], 0);
    }
}

static void a_slow_cluster_begins_with_one_press(void)
{
    new_machine((product_t){.timeout_us = 10 * SECOND}, 1);
    RUN(5);
    HOLD(0, QUORING_BEGIN);
    RUN(90);
    CHECK(is_whole());
}

static void a_spare_joins_after_a_power_cut_in_the_page_of_the_id(unsigned count)
{
    commission((product_t){0}, count);
    quoring_rig_replace(rig, 1);
    quoring_rig_cut_in_flash(rig, 1, count);
    unsigned before = boots;
    RUN(20);
    CHECK(boots == before + 1 && is_whole() && clusters[1] == clusters[0]);
}

/* The spare announces no log, but the survivor's node cannot hear its node. */
static void a_spare_with_another_id_is_erased_before_a_rescue(void)
{
    new_machine((product_t){0}, 9);
    RUN(5);
    HOLD(0, QUORING_BEGIN);
    quoring_rig_spare_t *with_other_id = quoring_rig_take_out(rig, 0);
    commission((product_t){0}, 1);
    quoring_rig_replace(rig, 1);
    power(0, false);
    RUN(5);
    quoring_rig_put_in(rig, 0, with_other_id);
    RUN(20);
    unsigned before = boots;
    HOLD(2, QUORING_BEGIN);
    CHECK(boots == before);
    SAYS(text_on(2), "node 0");
    quoring_rig_plug(rig, 0, false);
    HOLD(0, QUORING_ERASE);
    quoring_rig_plug(rig, 0, true);
    RUN(20);
    HOLD(2, QUORING_BEGIN);
    RUN(10);
    CHECK(both_run() && is_whole());
}

/* Board 0 has copied a part of its machine's log, so it announces none. */
static void a_board_from_another_machine_is_not_rescued_beside_a_part_of_the_log(void)
{
    commission((product_t){0}, 9);
    quoring_rig_spare_t *stranger = quoring_rig_take_out(rig, 1);
    commission((product_t){0}, 1);
    if (quoring_rig_driver(rig) == 0) {
        quoring_transfer(quoring_rig_node(rig, 0), 1);
        RUN(2);
    }
    quoring_rig_replace(rig, 0);
    while (status_on(0).last == 0) SAYS(quoring_rig_run(rig, MS, 0), NULL);
    power(2, false);
    RUN(1);
    quoring_rig_put_in(rig, 1, stranger);
    quoring_rig_replace(rig, 2);
    RUN(20);
    CHECK(status_on(0).is_recovering && status_on(0).last > 0 && clusters[2] == clusters[1]);
    unsigned before = boots;
    HOLD(1, QUORING_BEGIN);
    RUN(10);
    CHECK(boots == before && quoring_rig_driver(rig) == QUORING_NO_NODE);
}

/* Three blank boards of five are a lost majority, but the silent one may have a newer log. */
static void a_rescue_needs_spares_in_all_other_places(void)
{
    commission((product_t){.nodes = 5}, 2);
    for (uint8_t id = 1; id < 5; id++) power(id, false);
    RUN(5);
    for (uint8_t id = 2; id < 5; id++) quoring_rig_replace(rig, id);
    RUN(20);
    SAYS(text_on(0), "have lost their logs");
    unsigned before = boots;
    HOLD(0, QUORING_BEGIN);
    RUN(10);
    CHECK(boots == before && quoring_rig_driver(rig) == QUORING_NO_NODE);
}

/* The witness sends no announcement, so only its leadership protects the last log. */
static void a_node_that_leads_beside_a_witness_is_not_erased(void)
{
    commission((product_t){.has_witness = true, .cluster = 5}, 1);
    power(1, false);
    RUN(10);
    unsigned before = boots;
    HOLD(0, QUORING_ERASE);
    HOLD(0, QUORING_BEGIN);
    CHECK(boots == before && both_run());
    quoring_rig_replace(rig, 1);
    SAYS(quoring_rig_finish(rig), NULL);
}

/* ---- Mistakes -------------------------------------------------------------------------------- */

static const char *failure_of(mistake_t mistake)
{
    new_machine((product_t){.mistake = mistake}, 1);
    quoring_rig_run(rig, 5 * SECOND, 0);
    quoring_rig_hold(rig, 0, QUORING_BEGIN);
    return quoring_rig_run(rig, 10 * SECOND, 0);
}

static void each_mistake_is_named(void)
{
    SAYS(failure_of(WRONG_JUMPER), "`boot` has changed `id` of board 1 to 2");
    SAYS(failure_of(CLEARS_CONFIG), "`boot` has changed `id` of board 1 to 0");
    SAYS(failure_of(FEWER_NODES), "`boot` has set `nodes` to 2, but the simulator has 3");
    SAYS(failure_of(NO_PERIOD), "board 0 does not start: the output 0x202 on the second bus needs `period_us`");
    SAYS(failure_of(UNNAMED_INPUT), "all boards share an input");
    SAYS(failure_of(UNNAMED_COMMAND), "all boards share a command");
    SAYS(failure_of(SMALL_LOG), quoring_text(QUORING_E_LOG_SPACE));
    new_machine((product_t){0}, 1);
    RUN(1);
    SAYS(quoring_rig_finish(rig), "hold BEGIN on board 0");
}

static void a_run_goes_on_beside_a_board_that_does_not_start(bool goes_on)
{
    commission((product_t){.goes_on = goes_on}, 1);
    quoring_rig_spare_t *spare = quoring_rig_take_out(rig, 1);
    quoring_rig_replace(rig, 1);
    RUN(10);
    quoring_rig_put_in(rig, 2, spare);
    SAYS(quoring_rig_run(rig, 10 * SECOND, 0), goes_on ? NULL : "board 2 does not start: ");
    if (!goes_on) return;
    CHECK(both_run() && actuators[0].reasons[2][1] == QUORING_REASON_ERROR && actuators[0].reasons[2][3] == -QUORING_E_OTHER_NODE);
    HOLD(2, QUORING_ERASE);
    SAYS(quoring_rig_finish(rig), NULL);
}

static void a_run_goes_on_beside_a_board_that_halts(bool goes_on)
{
    commission((product_t){.goes_on = goes_on, .has_fram = true}, 1);
    for (int command = 0; command < 300; command++) {
        wanted_speed = 10 + command % 2;
        SAYS(quoring_rig_run(rig, 50 * MS, 0), NULL);
    }
    quoring_rig_replace(rig, 2);
    quoring_rig_power(rig, 2, true, QUORING_NEW_FIRMWARE);
    SAYS(quoring_rig_run(rig, 15 * SECOND, 0), goes_on ? NULL : "board 2 has halted: ");
    if (!goes_on) return;
    CHECK(both_run() && actuators[1].reasons[2][3] == -QUORING_E_RESTORE);
    SAYS(text_on(2), quoring_text(QUORING_E_RESTORE));
    SAYS(quoring_rig_finish(rig), "does not recover");
}

int main(void)
{
    for (uint8_t bus = 0; bus < BUSES; bus++) the_active_node_reaches_both_actuators(bus);
    a_product_survives_the_field((product_t){0}, 1);
    a_product_survives_the_field((product_t){.has_pin = true, .has_fram = true}, 2);
    a_product_survives_the_field((product_t){.has_witness = true, .cluster = 5}, 3);
    the_availability_check_covers_controllers();
    the_last_board_rescues((product_t){.nodes = 5});
    the_last_board_rescues((product_t){.has_fram = true});
    the_last_board_rescues((product_t){.cluster = 5});
    spares_with_a_part_of_the_old_log_join_after_erase();
    each_machine_gets_its_own_id();
    only_board_0_begins_and_only_beside_all_others();
    a_first_start_that_was_interrupted_needs_the_button_again();
    a_first_start_leaves_no_last_cause((product_t){0});
    a_first_start_leaves_no_last_cause((product_t){.nodes = 5, .timeout_us = 500 * MS});
    a_first_start_leaves_no_last_cause((product_t){.has_fram = true, .timeout_us = 120 * MS});
    a_slow_cluster_begins_with_one_press();
    for (unsigned count = 1; count <= 2; count++) a_spare_joins_after_a_power_cut_in_the_page_of_the_id(count);
    a_spare_with_another_id_is_erased_before_a_rescue();
    a_board_from_another_machine_is_not_rescued_beside_a_part_of_the_log();
    a_rescue_needs_spares_in_all_other_places();
    a_node_that_leads_beside_a_witness_is_not_erased();
    each_mistake_is_named();
    a_run_goes_on_beside_a_board_that_does_not_start(false);
    a_run_goes_on_beside_a_board_that_does_not_start(true);
    a_run_goes_on_beside_a_board_that_halts(false);
    a_run_goes_on_beside_a_board_that_halts(true);
    quoring_rig_free(rig);
    return 0;
}

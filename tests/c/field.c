/* The simulator's field faults: CAN controllers count errors as ISO 11898-1 says, sparks damage
 * frames, a gateway falls behind, and a callback takes time. */
#include <string.h>

#include "rig.h"

#define CHECK(condition) ((condition) ? (void)0 : qrig_exit("tests/c/field.c: " #condition))

/* The board stays off in the tests of CAN, so that only the frames of three devices are on it. */
enum { SENDER = 1, LISTENER, OTHER, STATIONS };
enum { NODES = 3, FRAME_US = 200 };

static quoring_rig_t *rig;
static uint32_t state;
static unsigned heard[STATIONS], frames_to_send;
static uint64_t apply_us;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    state++;
    quoring_rig_spend(apply_us);
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->frame = 128;
    config->election_timeout_us = 500 * MS;
    config->lease_drift_ppm = 200;
    config->key = (const uint8_t *)"known to us only";
    config->app = (quoring_app_t){.apply = apply, .state = &state, .state_size = sizeof state};
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context;
    if (!(quoring_rig_faults(rig, id) & QUORING_FAULT_SENSOR)) quoring_fit_until(node, now_us + 200 * MS);
    return quoring_drive_end(node);
}

static void operate(void *context, uint8_t id, quoring_t *node, uint32_t random)
{
    (void)context, (void)id;
    quoring_forget(node, quoring_submit(node, &random, sizeof random));
}

static void send(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    if (frames_to_send && quoring_rig_send(&(quoring_can_frame_t){.id = 0x100, .size = 4}, 0) == QUORING_OK) frames_to_send--;
}

static void hear(void *count, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)frame, (void)flags, (void)now_us;
    ++*(unsigned *)count;
}

static void expect_no(const char *failure)
{
    if (failure) qrig_exit(failure);
}

static void run_for(uint64_t us) { expect_no(quoring_rig_run(rig, us, 0)); }

static void new_rig(quoring_rig_config_t config)
{
    config.size = sizeof config;
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000, .keeps_order = true};
    config.boot = boot;
    quoring_rig_free(rig);
    rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, state);
    apply_us = 0;
}

/* ---- CAN ------------------------------------------------------------------------------------- */

static const port_t *controller(uint8_t id) { return &rig->boards[id].ports[QUORING_FIRST_LINK]; }

static void new_bus(unsigned frames)
{
    new_rig((quoring_rig_config_t){.nodes = 1});
    memset(heard, 0, sizeof heard);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = MS, .step = send});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.context = &heard[LISTENER], .hear = hear});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.context = &heard[OTHER], .hear = hear});
    quoring_rig_power(rig, 0, false, QUORING_OLD_FIRMWARE);
    frames_to_send = frames;
}

static void a_sender_without_an_acknowledgment_becomes_passive_but_not_bus_off(void)
{
    new_bus(1);
    quoring_rig_plug(rig, SENDER, false);
    run_for(SECOND);
    CHECK(controller(SENDER)->send_errors == 128 && controller(SENDER)->bus_off_end == 0);
    quoring_rig_plug(rig, SENDER, true);
    run_for(MS);
    CHECK(heard[LISTENER] == 1 && qrig_bus_state(controller(SENDER)) == QUORING_BUS_ACTIVE);
}

static void a_bad_sender_goes_bus_off_and_makes_its_receivers_passive(void)
{
    new_bus(1);
    quoring_rig_transceiver(rig, SENDER, 100);
    while (qrig_bus_state(controller(SENDER)) != QUORING_BUS_OFF) run_for(FRAME_US);
    CHECK(controller(LISTENER)->receive_errors == 256 / 8);
    run_for(SECOND);
    CHECK(heard[LISTENER] == 0 && qrig_bus_state(controller(LISTENER)) == QUORING_BUS_PASSIVE);
    quoring_rig_transceiver(rig, SENDER, 0);
    run_for(10 * MS);
    CHECK(heard[LISTENER] == 1 && qrig_bus_state(controller(LISTENER)) == QUORING_BUS_ACTIVE);
}

static void a_bad_receiver_destroys_frames_until_it_is_passive(void)
{
    enum { FLAGS = 128 / (8 + 1) + 1 };
    new_bus(1);
    quoring_rig_receiver(rig, LISTENER, 100);
    run_for(SECOND);
    CHECK(heard[LISTENER] == 0 && heard[OTHER] == 1 && qrig_bus_state(controller(LISTENER)) == QUORING_BUS_PASSIVE);
    CHECK(controller(SENDER)->send_errors == 8 * FLAGS - 1 && controller(OTHER)->receive_errors == FLAGS - 1);
}

static void a_receiver_that_is_sometimes_right_takes_a_healthy_sender_off_the_bus(void)
{
    new_bus(1000);
    quoring_rig_receiver(rig, LISTENER, 50);
    run_for(2 * SECOND);
    CHECK(controller(SENDER)->bus_off_end > 0 && controller(LISTENER)->bus_off_end == 0 && heard[OTHER] == 1000);
}

static void sparks_delay_a_frame_and_all_controllers_count_them(void)
{
    new_bus(1);
    quoring_rig_sparks(rig, 2 * MS);
    run_for(2 * MS);
    CHECK(heard[LISTENER] == 0 && controller(SENDER)->send_errors > 0 && controller(LISTENER)->receive_errors > 0);
    run_for(MS);
    CHECK(heard[LISTENER] == 1);
}

/* ---- A cluster ------------------------------------------------------------------------------- */

/* Returns its active node. */
static uint8_t new_cluster(uint64_t seed)
{
    new_rig((quoring_rig_config_t){.seed = seed, .nodes = NODES, .step = step, .operate = operate, .second_gateway_us = 2 * MS});
    run_for(5 * SECOND);
    CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
    return quoring_rig_driver(rig);
}

static void a_gateway_carries_the_cluster_unless_it_lags(void)
{
    uint8_t active = new_cluster(1);
    quoring_rig_link(rig, QUORING_FIRST_LINK, QUORING_NO_NODE, QUORING_LINK_CUT);
    run_for(3 * SECOND);
    CHECK(quoring_rig_driver(rig) == active);
    quoring_rig_lag(rig, 2 * SECOND);
    run_for(SECOND);
    CHECK(quoring_rig_driver(rig) == QUORING_NO_NODE);
    expect_no(quoring_rig_finish(rig));
}

static void a_slow_apply_blocks_its_board(void)
{
    new_cluster(2);
    apply_us = SECOND;
    run_for(3 * SECOND);
    CHECK(quoring_rig_driver(rig) == QUORING_NO_NODE);
}

static void the_cluster_survives_all_faults_of_the_field(uint64_t seeds)
{
    const uint32_t new_faults = QUORING_FAULT_FIELD & ~QUORING_FAULT_MACHINE;
    uint32_t seen = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        new_cluster(seed);
        while (quoring_rig_time_us(rig) < 60 * SECOND) {
            expect_no(quoring_rig_run(rig, 5 * MS, QUORING_FAULT_FIELD));
            for (uint8_t id = 0; id < NODES; id++) seen |= quoring_rig_faults(rig, id);
        }
        expect_no(quoring_rig_finish(rig));
        for (uint8_t id = 0; id < NODES; id++) CHECK(!(quoring_rig_faults(rig, id) & new_faults));
    }
    CHECK((seen & new_faults) == new_faults);
}

static void a_fault_that_the_machine_cannot_have_is_named(void)
{
    new_bus(0);
    quoring_rig_lag(rig, SECOND);
    CHECK(strstr(quoring_rig_run(rig, 0, 0), "needs `second_gateway_us`"));
}

int main(void)
{
    a_sender_without_an_acknowledgment_becomes_passive_but_not_bus_off();
    a_bad_sender_goes_bus_off_and_makes_its_receivers_passive();
    a_bad_receiver_destroys_frames_until_it_is_passive();
    a_receiver_that_is_sometimes_right_takes_a_healthy_sender_off_the_bus();
    sparks_delay_a_frame_and_all_controllers_count_them();
    a_gateway_carries_the_cluster_unless_it_lags();
    a_slow_apply_blocks_its_board();
    a_fault_that_the_machine_cannot_have_is_named();
    the_cluster_survives_all_faults_of_the_field(getenv("QUORING_LONG") ? 100 : 3);
    quoring_rig_free(rig);
    return 0;
}

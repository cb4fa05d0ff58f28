/* The simulator's availability checker accepts a cluster that keeps its rules, and names each
 * broken rule. The firmware breaks them with faults that the simulator is not told about. */
#include <string.h>

#include "quoring_test.h"
#include "world.h"

#define RULE(letter) (1u << ((letter) - 'A'))

enum { NODES = 3, ALL = QUORING_NO_NODE, TIMEOUT_US = 500 * MS, FAILOVER_US = 1200 * MS };

static quoring_rig_t *rig;
static uint8_t state;

static struct {
    uint32_t unfit_boards; /* one bit for each */
    bool ignores_sensor, hands_over, splits, refuses_snapshots;
} planted;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    return 0;
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    (void)context, (void)size;
    memcpy(bytes, &state, sizeof state);
    return offset == 0;
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    (void)context, (void)offset, (void)bytes, (void)size;
    return planted.refuses_snapshots ? -1 : 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->frame = 128;
    config->election_timeout_us = TIMEOUT_US;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .save = save, .restore = restore};
    if (planted.splits) config->nodes = 1;
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context;
    bool has_sensor = planted.ignores_sensor || !(quoring_rig_faults(rig, id) & QUORING_FAULT_SENSOR);
    if (has_sensor && !(planted.unfit_boards >> id & 1)) quoring_fit_until(node, now_us + 200 * MS);
    if (planted.hands_over && quoring_may_drive(node, now_us)) quoring_forget(node, quoring_transfer(node, QUORING_NO_NODE));
    return 0;
}

static void operate(void *context, uint8_t id, quoring_t *node, uint32_t random)
{
    (void)context, (void)id;
    quoring_forget(node, quoring_submit(node, &random, sizeof random));
}

static void run_for(uint64_t us) { SAYS(quoring_rig_run(rig, us, 0), NULL); }

static uint8_t active_node(void)
{
    for (uint8_t id = 0; id < NODES; id++) {
        quoring_t *node = quoring_rig_node(rig, id);
        if (quoring_may_drive(node, quoring_rig_now_us())) return id;
    }
    return QUORING_NO_NODE;
}

static void new_rig(uint64_t gateway_us)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = 1, .nodes = NODES, .boot = boot, .step = step, .operate = operate,
                                   .can = {.first_id = 0x680, .bit_rate = 500000}, .second_gateway_us = gateway_us};
    quoring_rig_free(rig);
    memset(&planted, 0, sizeof planted);
    rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, state);
}

/* Returns the active node of a new cluster, with the availability check enabled. */
static uint8_t begin(uint64_t gateway_us, FILE *trace)
{
    new_rig(gateway_us);
    run_for(5 * SECOND);
    quoring_rig_judge(rig, FAILOVER_US, QUORING_NO_NODE, trace);
    return active_node();
}

static uint32_t broken_rules(void) { return quoring_rig_verdict(rig).broken; }

static void be_unfit(uint32_t boards, uint64_t us)
{
    planted.unfit_boards = boards;
    run_for(us);
    planted.unfit_boards = 0;
    run_for(3 * SECOND);
}

/* ---- Gaps that the checker allows ------------------------------------------------------------ */

static void a_failover_is_one_gap_and_is_traced(void)
{
    FILE *trace = tmpfile();
    quoring_rig_power(rig, begin(0, trace), false, QUORING_OLD_FIRMWARE);
    run_for(5 * SECOND);
    quoring_rig_verdict_t verdict = quoring_rig_verdict(rig);
    CHECK(!verdict.failure && !verdict.broken && verdict.gaps == 1);
    CHECK(verdict.off_us > TIMEOUT_US / 2 && verdict.off_us < FAILOVER_US && verdict.needless_off_us == verdict.off_us);

    char text[1024] = "";
    rewind(trace);
    CHECK(fread(text, 1, sizeof text - 1, trace) > 0);
    SAYS(text, "is off\n   5.000  NOBODY DRIVES");
    fclose(trace);
}

static void nobody_has_to_drive_without_a_sensor(void)
{
    begin(0, NULL);
    quoring_rig_sensor(rig, ALL, false);
    run_for(5 * SECOND);
    quoring_rig_verdict_t verdict = quoring_rig_verdict(rig);
    CHECK(!verdict.broken && verdict.gaps == 0 && verdict.off_us > 4 * SECOND && verdict.needless_off_us == 0);
}

static void a_handover_is_allowed_only_if_it_is_expected(void)
{
    for (int is_expected = 0; is_expected < 2; is_expected++) {
        uint8_t first = begin(0, NULL);
        if (is_expected) quoring_rig_expect_handover(rig, first);
        CHECK(quoring_transfer(quoring_rig_node(rig, first), QUORING_NO_NODE) > 0);
        run_for(3 * SECOND);
        CHECK(broken_rules() == (is_expected ? 0 : RULE('B') | RULE('D')));
    }
}

static void a_bad_link_justifies_a_gap_only_without_a_second_one(void)
{
    for (uint64_t gateway_us = 0; gateway_us <= MS; gateway_us += MS) {
        uint8_t first = begin(gateway_us, NULL);
        quoring_rig_link(rig, QUORING_FIRST_LINK, first, QUORING_LINK_CUT);
        be_unfit(1u << first, 2 * SECOND);
        CHECK(!(broken_rules() & RULE('B')) == !gateway_us);
    }
}

/* ---- Each rule can be broken ----------------------------------------------------------------- */

static void two_clusters_break_rule_a(void)
{
    begin(0, NULL);
    planted.splits = true;
    quoring_rig_plug(rig, 0, false);
    quoring_rig_replace(rig, 0);
    quoring_rig_run(rig, 5 * SECOND, 0);
    CHECK(broken_rules() & RULE('A'));
}

static void an_active_node_that_stops_without_a_reason_breaks_rule_b_despite_sparks(void)
{
    uint8_t first = begin(0, NULL);
    quoring_rig_sparks(rig, 20 * MS);
    be_unfit(1u << first, SECOND);
    SAYS(quoring_rig_finish(rig), "rule B is broken");
}

static void a_late_failover_breaks_rule_c(void)
{
    quoring_rig_power(rig, begin(0, NULL), false, QUORING_OLD_FIRMWARE);
    be_unfit(~0u, FAILOVER_US + 10 * MS);
    CHECK(broken_rules() == RULE('C'));
}

/* The other boards hand the output back to the marginal one each time. */
static void a_marginal_board_that_keeps_its_place_breaks_rule_d(void)
{
    uint8_t marginal = begin(0, NULL);
    quoring_rig_expect_faults(rig, marginal, QUORING_FAULT_SENSOR);
    for (int round = 0; round < 3; round++) {
        quoring_rig_sensor(rig, marginal, false);
        run_for(3 * SECOND);
        quoring_rig_sensor(rig, marginal, true);
        run_for(SECOND);
        CHECK(quoring_transfer(quoring_rig_node(rig, active_node()), marginal) > 0);
        run_for(3 * SECOND);
    }
    CHECK(broken_rules() & RULE('D'));
}

static void a_halt_breaks_rule_e(void)
{
    uint8_t follower = (begin(0, NULL) + 1) % NODES;
    planted.refuses_snapshots = true;
    run_for(30 * SECOND);
    quoring_rig_power(rig, follower, true, QUORING_OLD_FIRMWARE);
    SAYS(quoring_rig_run(rig, 10 * SECOND, 0), "has halted");
    CHECK(broken_rules() == RULE('E'));
}

static void endless_handovers_break_rule_f(void)
{
    begin(0, NULL);
    planted.ignores_sensor = planted.hands_over = true;
    quoring_rig_sensor(rig, ALL, false);
    run_for(10 * SECOND);
    CHECK(broken_rules() == RULE('F'));
}

static void wrong_calls_are_named(void)
{
    new_rig(0);
    quoring_rig_judge(rig, FAILOVER_US, QUORING_NO_NODE, NULL);
    SAYS(quoring_rig_verdict(rig).failure, "needs boards that run");
    new_rig(0);
    quoring_rig_expect_handover(rig, 0);
    SAYS(quoring_rig_verdict(rig).failure, "after quoring_rig_judge()");
}

int main(void)
{
    a_failover_is_one_gap_and_is_traced();
    nobody_has_to_drive_without_a_sensor();
    a_handover_is_allowed_only_if_it_is_expected();
    a_bad_link_justifies_a_gap_only_without_a_second_one();
    two_clusters_break_rule_a();
    an_active_node_that_stops_without_a_reason_breaks_rule_b_despite_sparks();
    a_late_failover_breaks_rule_c();
    a_marginal_board_that_keeps_its_place_breaks_rule_d();
    a_halt_breaks_rule_e();
    endless_handovers_break_rule_f();
    wrong_calls_are_named();
    quoring_rig_free(rig);
    return 0;
}

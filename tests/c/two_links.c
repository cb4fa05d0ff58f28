/* Redundant links in the simulator: the output has no gap when one fails, and the fault is named.
 * `two_links COUNT` runs so many random faults for each kind of links, and prints the figures of
 * the guide. */
#include <stdlib.h>
#include <string.h>

#include "quoring_test.h"
#include "world.h"

enum { NODES = 3, ALL = QUORING_NO_NODE, FIRST_ID = 0x680, SAMPLE_US = 500, FAULT_KINDS = QUORING_LINK_LOOSE + 1 };

typedef struct {
    const char *name;
    uint32_t timeout_us;
    uint32_t second_bit_rate, second_baud; /* both 0 for one link */
    bool has_key;
    bool has_datagrams; /* in place of the first bus */
    bool is_second_link_new;
} setup_t;

static const setup_t ONE_BUS = {"one bus", 100000, .second_bit_rate = 0};
static const setup_t TWO_BUSES = {"two buses", 100000, .second_bit_rate = 500000};
static const setup_t SHORT_TAGS = {"two buses with a key", 100000, .second_bit_rate = 500000, .has_key = true};
static const setup_t WITH_LINE = {"CAN and RS-485", 600000, .second_baud = 115200};
static const setup_t SEALED_LINE = {"CAN and RS-485 with a key", 1000000, .second_baud = 115200, .has_key = true};
static const setup_t WITH_DATAGRAMS = {"datagrams and CAN", 100000, .second_bit_rate = 500000, .has_key = true, .has_datagrams = true};

static const char *const FAULTS[] = {"works", "cut", "shorted", "flooded", "crowded", "lossy", "loose contact"};

static quoring_rig_t *rig;
static setup_t setup;
static uint64_t pause_us; /* between two commands of a board */
static uint32_t stranger_id;
static uint32_t applied;
static struct {
    quoring_request_t request;
    uint64_t next_command_us;
    quoring_diagnosis_t diagnosis;
} own;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    applied++;
    return 0;
}

/* The boards have FRAM, so that only the links can cause a gap. */
static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->frame = 128;
    config->election_timeout_us = setup.timeout_us;
    config->heartbeat_us = setup.timeout_us / (setup.second_baud ? 6 : 5);
    config->lease_drift_ppm = 200;
    config->key = setup.has_key ? (const uint8_t *)"known to us only" : NULL;
    config->flash.overwrites = true;
    config->app = (quoring_app_t){.apply = apply, .state = &applied, .state_size = sizeof applied};
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context, (void)id;
    if (own.request > 0 && quoring_result(node, own.request, NULL, NULL) != QUORING_BUSY) own.request = 0;
    if (own.request <= 0 && now_us >= own.next_command_us) {
        own.request = quoring_submit(node, &now_us, sizeof now_us);
        own.next_command_us = now_us + pause_us;
    }
    return quoring_drive_end(node);
}

static void step_stranger(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    if (stranger_id) quoring_rig_send(&(quoring_can_frame_t){.id = stranger_id, .size = 2, .data = {0xFF, 0xFF}}, 0);
}

static void expect_no(const char *failure)
{
    if (failure) fprintf(stderr, "%s: %s\n", setup.name, failure);
    CHECK(!failure);
}

static void pass(uint32_t timeouts) { expect_no(quoring_rig_run(rig, (uint64_t)timeouts * setup.timeout_us, 0)); }

static void build(setup_t chosen, uint64_t seed)
{
    const quoring_can_t bus = {.first_id = FIRST_ID, .bit_rate = 500000, .keeps_order = true};
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .boot = boot, .step = step};
    if (!chosen.has_datagrams) config.can = bus;
    config.second_can = bus;
    config.second_can.bit_rate = chosen.second_bit_rate;
    config.second_rs485.baud = chosen.second_baud;
    config.is_second_link_new = chosen.is_second_link_new;
    quoring_rig_free(rig);
    rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, applied);
    QUORING_RIG_VARIABLE(rig, own);
    setup = chosen;
    pause_us = 0;
    stranger_id = 0;
}

static void settle(void)
{
    pass(20);
    CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
}

static void start(setup_t chosen, uint64_t seed)
{
    build(chosen, seed);
    settle();
}

/* ---- What the boards say --------------------------------------------------------------------- */

static quoring_status_t status_on(uint8_t id)
{
    quoring_status_t status;
    CHECK(quoring_status(quoring_rig_node(rig, id), &status) == QUORING_OK);
    return status;
}

static quoring_diagnosis_t diagnosis_on(uint8_t id)
{
    quoring_t *node = quoring_rig_node(rig, id);
    CHECK(quoring_diagnose(node, &own.diagnosis) == QUORING_OK);
    return own.diagnosis;
}

static quoring_trouble_t trouble_on(uint8_t id) { return diagnosis_on(id).present; }

static quoring_link_status_t link_on(uint8_t id, uint8_t link)
{
    quoring_link_status_t status;
    CHECK(quoring_link_status(quoring_rig_node(rig, id), link, &status) == QUORING_OK);
    return status;
}

static uint32_t counter_on(uint8_t id, const char *name)
{
    quoring_counter_t counter;
    for (uint32_t number = 0; quoring_counter(quoring_rig_node(rig, id), number, &counter) == QUORING_OK; number++) {
        if (strcmp(counter.name, name) == 0) return counter.count;
    }
    CHECK(!"the counter exists");
    return 0;
}

/* Returns whether a board names this link, and is the faulty board or names that. */
static bool is_named(uint8_t link, uint8_t faulty)
{
    for (uint8_t id = 0; id < NODES; id++) {
        quoring_trouble_t trouble = trouble_on(id);
        bool has_board = faulty == ALL || faulty == id || trouble.nodes >> faulty & 1;
        if (trouble.cause == QUORING_CAUSE_FIRST_LINK + link && has_board) return true;
    }
    return false;
}

/* ---- One fault ------------------------------------------------------------------------------- */

typedef struct {
    uint64_t gap_us;   /* the longest output gap */
    uint64_t named_us; /* from the beginning of the fault; UINT64_MAX for never */
    uint32_t elections;
    bool names_other_link;
} outcome_t;

/* Lets a fault last for some timeouts, and watches the cluster until some more have passed. */
static outcome_t suffer(uint8_t link, uint8_t id, uint8_t fault, uint32_t timeouts, uint32_t afterwards)
{
    outcome_t outcome = {.named_us = UINT64_MAX};
    uint32_t term = status_on(0).term;
    uint64_t gap_us = 0, end_us = (uint64_t)timeouts * setup.timeout_us;
    quoring_rig_link(rig, link, id, fault);
    for (uint64_t us = SAMPLE_US; us <= end_us + (uint64_t)afterwards * setup.timeout_us; us += SAMPLE_US) {
        expect_no(quoring_rig_run(rig, SAMPLE_US, 0));
        gap_us = quoring_rig_driver(rig) == QUORING_NO_NODE ? gap_us + SAMPLE_US : 0;
        if (gap_us > outcome.gap_us) outcome.gap_us = gap_us;
        if (us == end_us) quoring_rig_link(rig, link, ALL, QUORING_LINK_WORKS);
        if (us % (setup.timeout_us / 10) != 0) continue;
        if (outcome.named_us == UINT64_MAX && is_named(link, id)) outcome.named_us = us;
        outcome.names_other_link |= is_named(!link, ALL);
    }
    outcome.elections = status_on(0).term - term;
    return outcome;
}

/* Runs until no board reports a fault. A link needs some timeouts to recover, and to be seen so. */
static void await_health(void)
{
    for (unsigned timeouts = 0; is_named(QUORING_FIRST_LINK, ALL) || is_named(QUORING_SECOND_LINK, ALL); timeouts++) {
        CHECK(timeouts < 20);
        pass(1);
    }
}

/* It may ride through a loose contact. */
static void one_bus_has_a_gap_with_each_lasting_fault(void)
{
    for (uint8_t fault = QUORING_LINK_CUT; fault <= QUORING_LINK_LOSSY; fault++) {
        start(ONE_BUS, fault);
        CHECK(suffer(QUORING_FIRST_LINK, ALL, fault, 10, 0).gap_us > 0);
    }
}

/* A fault that lets some messages through shows only when it hits enough of them. */
static void random_faults_leave_no_gap(setup_t chosen, unsigned count, bool is_verbose)
{
    unsigned happened[FAULT_KINDS] = {0}, named[FAULT_KINDS] = {0};
    for (unsigned number = 0; number < count; number++) {
        if (number % 25 == 0) start(chosen, number + 1);
        uint8_t link = (uint8_t)random_below(2), fault = (uint8_t)(QUORING_LINK_CUT + number % QUORING_LINK_LOOSE);
        uint8_t id = random_below(2) ? ALL : (uint8_t)random_below(NODES);
        pause_us = random_below(2) ? 0 : 3 * setup.timeout_us;
        expect_no(quoring_rig_run(rig, random_below(setup.timeout_us), 0));
        outcome_t outcome = suffer(link, id, fault, 3, 3);
        bool is_named_in_time = outcome.named_us <= 2 * setup.timeout_us;
        CHECK(outcome.gap_us == 0 && outcome.elections == 0);
        CHECK(is_named_in_time || fault > QUORING_LINK_FLOODED);
        happened[fault]++;
        named[fault] += is_named_in_time;
        await_health();
    }
    if (!is_verbose) return;
    printf("%s: no gap and no election in %u faults; named within two timeouts:\n", setup.name, count);
    for (uint8_t fault = QUORING_LINK_CUT; fault < FAULT_KINDS; fault++) printf("  %-14s %u of %u\n", FAULTS[fault], named[fault], happened[fault]);
}

/* ---- Reports --------------------------------------------------------------------------------- */

static void a_healthy_cluster_reports_nothing(setup_t chosen)
{
    start(chosen, 1);
    for (int is_calm = 0; is_calm < 2; is_calm++) {
        pause_us = is_calm ? SECOND : 0;
        outcome_t outcome = suffer(QUORING_FIRST_LINK, ALL, QUORING_LINK_WORKS, 10, 0);
        CHECK(outcome.named_us == UINT64_MAX && !outcome.names_other_link && outcome.gap_us == 0);
    }
    for (uint8_t id = 0; id < NODES && setup.has_key; id++) CHECK(counter_on(id, "key_replayed") == 0);
}

static void each_bus_has_short_tags(void)
{
    start(SHORT_TAGS, 2);
    uint8_t leader = quoring_rig_driver(rig);
    CHECK(counter_on(leader, "can_sent_short") > 5 * counter_on(leader, "can_sent_full"));
    CHECK(counter_on(leader, "can2_sent_short") > 5 * counter_on(leader, "can2_sent_full"));
}

static void the_health_frame_names_link_and_peer(void)
{
    start(TWO_BUSES, 3);
    uint8_t leader = quoring_rig_driver(rig), cut = (leader + 1) % NODES, data[8];
    suffer(QUORING_SECOND_LINK, cut, QUORING_LINK_CUT, 5, 0);
    quoring_t *node = quoring_rig_node(rig, leader);
    EXPECT(quoring_health(node, &own.diagnosis, data), QUORING_OK);
    CHECK(data[3] == QUORING_CAUSE_SECOND_LINK && data[4] == 1u << cut);
    CHECK(link_on(leader, QUORING_SECOND_LINK).fault == QUORING_CAUSE_NONE && link_on(cut, QUORING_SECOND_LINK).fault != QUORING_CAUSE_NONE);
    pass(20);
    quoring_diagnosis_t later = diagnosis_on(leader);
    CHECK(later.present.cause != QUORING_CAUSE_SECOND_LINK && later.last.cause == QUORING_CAUSE_SECOND_LINK);
}

static void a_dead_board_is_no_fault_of_a_link(void)
{
    start(TWO_BUSES, 4);
    uint8_t dead = quoring_rig_driver(rig);
    quoring_rig_power(rig, dead, false, QUORING_OLD_FIRMWARE);
    pass(10);
    quoring_trouble_t trouble = trouble_on(quoring_rig_driver(rig));
    CHECK(trouble.cause == QUORING_CAUSE_MISSING_MEMBERS && trouble.nodes == 1u << dead);
}

/* ---- Mistakes in the wiring, and several faults ---------------------------------------------- */

static void a_stranger_silences_only_its_own_bus(void)
{
    build(TWO_BUSES, 5);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.step = step_stranger});
    settle();
    uint8_t leader = quoring_rig_driver(rig);
    stranger_id = FIRST_ID + 8 + leader;
    outcome_t outcome = suffer(QUORING_FIRST_LINK, leader, QUORING_LINK_WORKS, 20, 0);
    CHECK(outcome.gap_us == 0 && outcome.elections == 0 && outcome.named_us <= 2 * setup.timeout_us && !outcome.names_other_link);
    CHECK(link_on(leader, QUORING_FIRST_LINK).fault == QUORING_CAUSE_OWN_IDENTIFIERS);
    stranger_id = 0;
    await_health();
}

/* Each controller hears the other one. The simulator would report it if a node took that for a
 * twin. */
static void both_controllers_on_one_bus_are_reported(setup_t chosen, uint8_t id, uint64_t seed)
{
    build(chosen, seed);
    if (seed % 2) settle();
    quoring_rig_link(rig, QUORING_SECOND_LINK, id, QUORING_LINK_SWAPPED);
    pause_us = setup.timeout_us;
    pass(40);
    /* With a key, neither falls silent, so both count the frames of a stranger. */
    if (setup.has_key) CHECK(diagnosis_on(id).last.cause == QUORING_CAUSE_STRANGER);
    else CHECK(is_named(QUORING_FIRST_LINK, id) || is_named(QUORING_SECOND_LINK, id));
    CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
    expect_no(quoring_rig_finish(rig));
}

static void a_leader_with_a_bad_transceiver_keeps_the_output(void)
{
    start(TWO_BUSES, 6);
    uint8_t leader = quoring_rig_driver(rig);
    pause_us = SECOND;
    quoring_rig_transceiver(rig, leader, 40);
    pass(30);
    CHECK(quoring_rig_driver(rig) == leader && counter_on(leader, "can_bus_offs") > 3);
}

static void a_cluster_gets_its_second_link_board_by_board(setup_t chosen)
{
    chosen.is_second_link_new = true;
    start(chosen, 7);
    for (uint8_t id = 0; id < NODES; id++) {
        quoring_rig_power(rig, id, true, QUORING_NEW_FIRMWARE);
        pass(10);
        CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
        CHECK(id > 0 || trouble_on(0).cause == QUORING_CAUSE_SECOND_LINK);
    }
    await_health();
    CHECK(suffer(QUORING_FIRST_LINK, ALL, QUORING_LINK_CUT, 5, 0).gap_us == 0);
}

static void the_cluster_survives_all_faults_together(setup_t chosen, uint64_t seed)
{
    build(chosen, seed);
    pause_us = setup.timeout_us;
    expect_no(quoring_rig_run(rig, 100 * (uint64_t)setup.timeout_us, QUORING_FAULT_MACHINE & ~QUORING_FAULT_FIRMWARE));
    expect_no(quoring_rig_finish(rig));
}

static void the_rig_lets_one_link_fail_at_random(void)
{
    start(TWO_BUSES, 8);
    pause_us = SECOND;
    uint32_t seen = 0;
    for (int turn = 0; turn < 200; turn++) {
        expect_no(quoring_rig_run(rig, setup.timeout_us / 10, QUORING_FAULT_LINK));
        seen |= quoring_rig_faults(rig, 0);
    }
    pass(1);
    CHECK(seen == QUORING_FAULT_LINK && quoring_rig_faults(rig, 0) == 0);
}

/* ---- The figures of the guide ---------------------------------------------------------------- */

/* Returns the frames in a second on the first bus, with ten commands a second or with none. */
static unsigned count_frames(setup_t chosen, bool has_commands)
{
    enum { SECONDS = 3 };
    start(chosen, 1);
    pause_us = has_commands ? NODES * SECOND / 10 : 1000 * (uint64_t)SECOND;
    pass(10);
    FILE *log = tmpfile();
    quoring_rig_log_bus(rig, log);
    expect_no(quoring_rig_run(rig, SECONDS * SECOND, 0));
    quoring_rig_log_bus(rig, NULL);
    rewind(log);
    unsigned frames = 0;
    for (char line[200]; fgets(line, sizeof line, log);) frames += strstr(line, "can0") != NULL;
    fclose(log);
    return frames / SECONDS;
}

static void print_figures(void)
{
    const setup_t setups[] = {ONE_BUS, TWO_BUSES, SHORT_TAGS, WITH_LINE};
    for (const setup_t *each = setups; each < setups + sizeof setups / sizeof *setups; each++) {
        printf("%s: %u frames a second on a bus if idle, and %u with ten commands\n", each->name, count_frames(*each, false), count_frames(*each, true));
        for (uint8_t fault = QUORING_LINK_CUT; fault < FAULT_KINDS; fault++) {
            uint64_t longest_us = 0;
            for (uint64_t seed = 1; seed <= 3; seed++) {
                start(*each, seed);
                uint64_t gap_us = suffer(QUORING_FIRST_LINK, ALL, fault, 20, 10).gap_us;
                if (gap_us > longest_us) longest_us = gap_us;
            }
            printf("  %-14s the longest gap is %u ms\n", FAULTS[fault], (unsigned)(longest_us / MS));
        }
    }
}

int main(int count, char **words)
{
    const setup_t setups[] = {TWO_BUSES, SHORT_TAGS, WITH_LINE, SEALED_LINE, WITH_DATAGRAMS};
    for (const setup_t *each = setups; each < setups + sizeof setups / sizeof *setups; each++) {
        random_faults_leave_no_gap(*each, count > 1 ? (unsigned)atoi(words[1]) : 6, count > 1);
        a_healthy_cluster_reports_nothing(*each);
        the_cluster_survives_all_faults_together(*each, (uint64_t)(each - setups));
    }
    one_bus_has_a_gap_with_each_lasting_fault();
    each_bus_has_short_tags();
    the_health_frame_names_link_and_peer();
    a_dead_board_is_no_fault_of_a_link();
    a_stranger_silences_only_its_own_bus();
    for (uint8_t id = 0; id < NODES; id++) both_controllers_on_one_bus_are_reported(TWO_BUSES, id, id);
    both_controllers_on_one_bus_are_reported(TWO_BUSES, ALL, 1);
    both_controllers_on_one_bus_are_reported(TWO_BUSES, 1, 15);
    both_controllers_on_one_bus_are_reported(TWO_BUSES, 2, 29);
    both_controllers_on_one_bus_are_reported(TWO_BUSES, ALL, 29);
    both_controllers_on_one_bus_are_reported(SHORT_TAGS, 1, 2);
    a_leader_with_a_bad_transceiver_keeps_the_output();
    a_cluster_gets_its_second_link_board_by_board(TWO_BUSES);
    a_cluster_gets_its_second_link_board_by_board(SHORT_TAGS);
    the_rig_lets_one_link_fail_at_random();
    CHECK(count_frames(TWO_BUSES, false) == count_frames(ONE_BUS, false));
    CHECK(count_frames(TWO_BUSES, true) * 10 < count_frames(ONE_BUS, true) * 11);
    if (count > 1) print_figures();
    quoring_rig_free(rig);
    return 0;
}

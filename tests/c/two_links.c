/* Two links on the rig: the output has no gap when one fails, and the fault is named.
 * `two_links table` prints the figures of the guide. */
#include <stdlib.h>
#include <string.h>

#include "quoring_test.h"
#include "world.h"

enum { NODES = 3, ALL = QUORING_NO_NODE, FIRST_ID = 0x680, SAMPLE_US = 500 };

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

static quoring_trouble_t trouble_on(uint8_t id)
{
    quoring_t *node = quoring_rig_node(rig, id);
    CHECK(quoring_diagnose(node, &own.diagnosis) == QUORING_OK);
    return own.diagnosis.present;
}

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
    uint64_t gap_us;   /* the longest time without a driver */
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
        if (!outcome.names_other_link && is_named(!link, ALL) && getenv("V")) for (uint8_t i=0;i<3;i++){ quoring_link_status_t s=link_on(i,!link); printf("   t=%u b%u drv%u miss %x fault %u err %u\n",(unsigned)us/1000,i,quoring_rig_driver(rig),s.missing,s.fault,s.has_errors);}
        outcome.names_other_link |= is_named(!link, ALL);
    }
    outcome.elections = status_on(0).term - term;
    return outcome;
}

static void print_table(void)
{
    const setup_t setups[] = {ONE_BUS, TWO_BUSES, SHORT_TAGS, WITH_LINE, SEALED_LINE, WITH_DATAGRAMS};
    for (const setup_t *each = setups; each < setups + sizeof setups / sizeof *setups; each++) {
        printf("%s: the longest gap in ms, of three runs\n", each->name);
        for (uint8_t fault = QUORING_LINK_CUT; fault <= QUORING_LINK_LOOSE; fault++) {
            uint64_t gap_us = 0;
            for (uint64_t seed = 1; seed <= 3; seed++) {
                start(*each, seed);
                uint64_t us = suffer(QUORING_FIRST_LINK, ALL, fault, 20, 10).gap_us;
                if (us > gap_us) gap_us = us;
            }
            printf("  %-14s %5u\n", FAULTS[fault], (unsigned)(gap_us / 1000));
        }
    }
}

static void test_random_faults(setup_t chosen, unsigned count)
{
    unsigned bad = 0;
    for (unsigned number = 0; number < count; number++) {
        if (number % 25 == 0) start(chosen, number + 1);
        uint8_t link = (uint8_t)(random_below(2)), fault = (uint8_t)(QUORING_LINK_CUT + random_below(QUORING_LINK_LOOSE));
        uint8_t id = random_below(2) ? ALL : (uint8_t)(random_below(NODES));
        pause_us = random_below(2) ? 0 : 3 * setup.timeout_us;
        expect_no(quoring_rig_run(rig, random_below(setup.timeout_us), 0));
        outcome_t outcome = suffer(link, id, fault, 3, 4);
        if (outcome.gap_us || outcome.elections || outcome.named_us > 2 * setup.timeout_us || outcome.names_other_link) {
            bad++;
            printf("%s: link %u id %u %s %s: gap %u el %u named %d other %d\n", setup.name, link, id, FAULTS[fault], pause_us ? "calm" : "busy", (unsigned)outcome.gap_us, outcome.elections, (int)outcome.named_us, outcome.names_other_link);
        }
    }
    printf("%s bad %u of %u\n", setup.name, bad, count);
}

int main(int count, char **words)
{
    if (count > 1 && strcmp(words[1], "table") == 0) { print_table(); return 0; }
    unsigned n = count > 1 ? atoi(words[1]) : 50;
    (void)link_on; (void)counter_on; (void)step_stranger;
    const setup_t all[]={TWO_BUSES,SHORT_TAGS,WITH_LINE,SEALED_LINE,WITH_DATAGRAMS};
    for (const char *p=words[2];*p;p++) { start(all[*p-'0'],1); outcome_t o=suffer(0,ALL,0,60,0); printf("healthy %s: %d %d applied %u\n",setup.name,(int)o.named_us,o.names_other_link,applied); test_random_faults(all[*p-'0'], n);}
    quoring_rig_free(rig);
    return 0;
}

/* Tests battery.c on virtual boards: `battery_test [SEEDS]`. */
#include <stdio.h>
#include <stdlib.h>

#include "battery.h"
#include "quoring_test.h"

enum { SECOND = 1000000 };

static bool is_pressed;
static uint8_t pack_faults[PACKS]; /* all boards share it, as they do the packs */

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    battery_configure_cluster(config);
    battery_configure_node(config);
}

static void started(void *context, uint8_t id, quoring_t *node)
{
    (void)context, (void)id;
    battery.node = node;
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context, (void)id, (void)node;
    for (uint32_t pack = 0; pack < PACKS; pack++) {
        battery_hear(&(quoring_can_frame_t){.id = FIRST_PACK_ID + pack, .size = 1, .data = {pack_faults[pack]}}, 0);
    }
    battery_step(is_pressed, now_us);
    is_pressed = false;
    return battery_contactor_end();
}

static void operate(void *context, uint8_t id, quoring_t *node, uint32_t random)
{
    (void)context, (void)id, (void)node;
    is_pressed = true;
    pack_faults[PACKS - 1] = random % 8 == 0;
}

static quoring_rig_t *new_rig(quoring_rig_config_t config)
{
    config.size = sizeof config;
    config.nodes = NODES;
    config.can = battery_bus;
    config.cycle_us = CYCLE_US;
    config.boot = boot;
    config.started = started;
    config.step = step;
    quoring_rig_t *rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, battery);
    QUORING_RIG_VARIABLE(rig, is_pressed);
    return rig;
}

static void check(const char *failure)
{
    if (!failure) return;
    fprintf(stderr, "failed: %s\n", failure);
    exit(1);
}

static void press(quoring_rig_t *rig, uint8_t id)
{
    quoring_rig_node(rig, id);
    is_pressed = true;
}

typedef enum { OPEN, CLOSED } contactor_t;

static void expect(quoring_rig_t *rig, uint64_t after_us, contactor_t expected, const char *rule)
{
    check(quoring_rig_run(rig, after_us, 0));
    contactor_t found = quoring_rig_driver(rig) == QUORING_NO_NODE ? OPEN : CLOSED;
    check(found == expected ? NULL : rule);
    puts(rule);
}

static void test_the_rules(void)
{
    quoring_rig_t *rig = new_rig((quoring_rig_config_t){.seed = 1});
    expect(rig, 10 * SECOND, OPEN, "a new cluster leaves the contactor open");
    press(rig, 0);
    for (int ms = 0; ms < 1000 && quoring_rig_driver(rig) == QUORING_NO_NODE; ms++) check(quoring_rig_run(rig, 1000, 0));
    expect(rig, SECOND, CLOSED, "a button closes it");
    uint8_t first = quoring_rig_driver(rig);
    quoring_rig_power(rig, first, false, QUORING_OLD_FIRMWARE);
    expect(rig, 5 * SECOND, CLOSED, "another board closes it when the first one loses power");
    quoring_rig_power(rig, first, true, QUORING_OLD_FIRMWARE);
    expect(rig, HOLD_US - 7 * SECOND, CLOSED, "it stays closed until the timeout");
    expect(rig, SECOND, OPEN, "it opens at the timeout");

    press(rig, 1);
    expect(rig, SECOND, CLOSED, "the button of another board closes it, too");
    pack_faults[7] = 4;
    expect(rig, 2 * CYCLE_US, OPEN, "a fault of a pack opens it at once");
    press(rig, 0);
    expect(rig, SECOND, OPEN, "no button closes it during a fault");
    pack_faults[7] = 0;
    expect(rig, SECOND, OPEN, "it stays open when the fault is over");

    quoring_rig_plug(rig, 0, false);
    press(rig, 0);
    expect(rig, 5 * SECOND, OPEN, "a board that is cut off does not close it");
    quoring_rig_plug(rig, 0, true);
    expect(rig, 5 * SECOND, OPEN, "that press does not close it later");
    quoring_rig_free(rig);
}

static void test_with_faults(uint64_t seed)
{
    quoring_rig_t *rig = new_rig((quoring_rig_config_t){.seed = seed, .operate = operate});
    check(quoring_rig_run(rig, 120 * SECOND, QUORING_FAULT_ALL));
    check(quoring_rig_finish(rig));
    quoring_rig_free(rig);
    pack_faults[PACKS - 1] = 0;
}

int main(int count, char **words)
{
    int seeds = count > 1 ? atoi(words[1]) : 10;
    test_the_rules();
    for (int seed = 1; seed <= seeds; seed++) test_with_faults((uint64_t)seed);
    printf("no two boards drive, and the states agree, in %d runs with faults\n", seeds);
    return 0;
}

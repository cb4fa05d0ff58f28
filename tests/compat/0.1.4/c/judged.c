/* A user's test of a controller under the oracle of the rig: it passes a sound product, and names the rule that a faulty
 * one breaks. */
#include <stdio.h>
#include "quoring_controller.h"
#include "quoring_test.h"

enum { SECOND = 1000000, RULE_C = 1 << 2 };

static struct { uint8_t state; quoring_output_t valve; } product;
static bool is_faulty;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    return (void)context, (void)command, (void)size, (void)response, 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->cluster = 7;
    config->frame = 128;
    config->election_timeout_us = SECOND / 2;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &product.state, .state_size = 1};
    product.valve = (quoring_output_t){.id = 0x202, .size = 1, .period_us = 50000};
    quoring_add_output(&product.valve);
}

static void control(uint64_t now_us)
{
    (void)now_us;
    product.valve.data[0] = 1;
    if (is_faulty) quoring_controller_unfit();
}

static quoring_rig_verdict_t judge(bool has_fault)
{
    const quoring_rig_config_t config = {.size = sizeof config, .seed = 1, .nodes = 3, .can = {.first_id = 0x680, .bit_rate = 500000}, .boot = boot};
    quoring_rig_t *rig = quoring_rig_new_controllers(&config, control);
    quoring_rig_verdict_t verdict;
    QUORING_RIG_VARIABLE(rig, product);
    is_faulty = false;
    quoring_rig_run(rig, 5 * SECOND, 0);
    quoring_rig_judge(rig, 2 * SECOND, QUORING_NO_NODE, NULL);
    is_faulty = has_fault;
    quoring_rig_sparks(rig, 5000);
    quoring_rig_power(rig, quoring_rig_holder(rig), false, QUORING_OLD_FIRMWARE);
    quoring_rig_run(rig, 10 * SECOND, 0);
    verdict = quoring_rig_verdict(rig);
    printf("broken %u, gaps %u, off %u us: %s\n", (unsigned)verdict.broken, (unsigned)verdict.gaps, (unsigned)verdict.off_us, verdict.failure ? verdict.failure : "");
    quoring_rig_free(rig);
    return verdict;
}

int main(void)
{
    const quoring_rig_verdict_t sound = judge(false), faulty = judge(true);
    bool passes = !sound.failure && !sound.broken && sound.gaps == 1 && sound.off_us > 0 && sound.off_us < 2 * SECOND;
    bool notices = faulty.failure && (faulty.broken & RULE_C) && faulty.needless_off_us > 5 * SECOND;
    return !(passes && notices);
}

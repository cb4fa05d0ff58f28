/* Prints what `candump -L` would log of three boards, of which board 2 loses its plug. */
#include <stdio.h>

#include "quoring_test.h"

enum { SECOND = 1000000 };

static uint8_t state;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->app = (quoring_app_t){.apply = apply, .state = &state, .state_size = sizeof state};
}

int main(void)
{
    const quoring_rig_config_t config = {.size = sizeof config, .nodes = 3, .boot = boot,
                                         .can = {.first_id = 0x680, .bit_rate = 250000}};
    quoring_rig_t *rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, state);
    quoring_rig_log_bus(rig, stdout);
    quoring_rig_run(rig, 10 * SECOND, 0);
    quoring_rig_plug(rig, 2, false);
    const char *failure = quoring_rig_run(rig, 10 * SECOND, 0);
    if (failure) fputs(failure, stderr);
    return failure != NULL;
}

/* Controllers on CAN FD, compiled with a QUORING_DATA_BYTES of 64. */
#include <string.h>

#include "quoring_controller.h"
#include "quoring_test.h"
#include "world.h"

enum { SENSOR_ID = 0x181, DRIVE_ID = 0x202, RECIPE_ID = 0x302, BYTES = 64, TAG = 7 };

static uint16_t frame_size;
static uint8_t recipe_size, driven[BYTES];

static struct {
    uint8_t recipe[1 + BYTES]; /* the state */
    quoring_input_t sensor;
    quoring_command_input_t recipes;
    quoring_output_t drive;
} ram;

static const uint8_t empty_recipe[1 + BYTES] = {TAG};

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)response;
    memcpy(ram.recipe, command, size);
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->cluster = 1;
    config->frame = frame_size;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = ram.recipe, .state_size = sizeof ram.recipe};
    ram.sensor = (quoring_input_t){.id = SENSOR_ID, .size = BYTES, .timeout_us = 300 * MS};
    ram.recipes = (quoring_command_input_t){.id = RECIPE_ID, .size = recipe_size, .tag = TAG};
    ram.drive = (quoring_output_t){.id = DRIVE_ID, .size = BYTES, .flags = QUORING_CAN_FD, .period_us = 50 * MS};
    quoring_add_input(&ram.sensor);
    quoring_add_command_input(&ram.recipes);
    quoring_add_output(&ram.drive);
    quoring_omit_commissioning_and_repair();
    quoring_add_stop_command(empty_recipe, 1u + recipe_size);
}

static void control(uint64_t now_us)
{
    (void)now_us;
    for (int at = 0; at < BYTES; at++) ram.drive.data[at] = ram.sensor.data[at] + ram.recipe[1 + at];
}

static void step_device(void *context, uint64_t now_us)
{
    quoring_can_frame_t frame = {.id = SENSOR_ID, .size = BYTES};
    (void)context;
    for (uint8_t at = 0; at < BYTES; at++) frame.data[at] = at;
    quoring_rig_send(&frame, QUORING_CAN_FD);
    frame.id = RECIPE_ID;
    if (now_us / (100 * MS) % 10 == 0) quoring_rig_send(&frame, QUORING_CAN_FD);
}

static void hear_in_device(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    if (frame->id == DRIVE_ID) memcpy(driven, frame->data, frame->size);
}

static void run_with(uint16_t frame, uint8_t size, const char *refusal)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = 1, .nodes = 3, .boot = boot};
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000, .flags = QUORING_CAN_FD, .keeps_order = true};
    frame_size = frame;
    recipe_size = size;
    quoring_rig_t *rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, 100 * MS, NULL, step_device, hear_in_device});
    SAYS(quoring_rig_run(rig, 5 * SECOND, 0), refusal);
    for (int at = 0; at < BYTES && !refusal; at++) CHECK(driven[at] == (at < size ? 2 * at : at));
    quoring_rig_free(rig);
}

int main(void)
{
    const char *refusal = "the command input 0x302 on the first bus has commands above quoring_command_limit()";
    run_with(128, 47, NULL);
    run_with(128, 48, refusal);
    run_with(144, BYTES, refusal);
    run_with(160, BYTES, NULL);
    return 0;
}

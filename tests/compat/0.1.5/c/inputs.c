/* A user's test of command inputs, a monitored input, warnings and derived timeouts, in the C
 * simulator. */
#include <stdio.h>
#include <string.h>
#include "quoring_controller.h"
#include "quoring_test.h"

enum { MS = 1000, SET = 0x210, STOP = 0x211, STATUS = 0x182, LEVEL = 0x181, REASON = 0x338 };

#define EXPECT(condition) if (!(condition)) return printf("failed in line %d: %s; %s\n", __LINE__, #condition, failure ? failure : ""), 1
#define RUN(ms) EXPECT(!(failure = quoring_rig_run(rig, (ms) * MS, 0)))

static struct {
    struct { uint8_t speed, count, history[8]; } state;
    quoring_input_t status, level;
    quoring_output_t drive;
    quoring_command_input_t set, stop;
} product;

/* The other devices. */
static struct { quoring_can_frame_t queue[4]; unsigned queued; bool is_drive_silent; uint8_t level_size, speed, is_missing, reason[8]; } plant = {.level_size = 2};
static uint32_t longest_gap_us, election_timeout_us;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    const uint8_t *bytes = command;
    (void)context, (void)response;
    product.state.speed = size == 2 && bytes[0] == 'S' ? bytes[1] : size == 1 && bytes[0] == 'X' ? 0 : 255;
    product.state.history[product.state.count++ % 8] = product.state.speed;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->cluster = 7;
    config->frame = 128;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &product.state, .state_size = sizeof product.state};
    product.status = (quoring_input_t){.id = STATUS, .size = 1, .timeout_us = 200 * MS};
    product.level = (quoring_input_t){.id = LEVEL, .size = 2, .timeout_us = 200 * MS};
    product.drive = (quoring_output_t){.id = 0x202, .size = 3, .period_us = 20 * MS};
    product.set = (quoring_command_input_t){.id = SET, .size = 1, .tag = 'S', .within_us = 2000 * MS};
    product.stop = (quoring_command_input_t){.id = STOP, .tag = 'X'};
    quoring_add_monitored_input(&product.status);
    quoring_add_input(&product.level);
    quoring_add_output(&product.drive);
    quoring_add_command_input(&product.set);
    quoring_add_command_input(&product.stop);
    quoring_add_service(0x330, 0);
}

static void configured(void *context, uint8_t id, quoring_config_t *config)
{
    const quoring_flash_timing_t flash = {.write_us = 2700, .erase_us = 24500, .erases_in_background = true};
    (void)context, (void)id;
    if (quoring_derive_timeouts(config, &flash, 20, 0, &longest_gap_us) != QUORING_OK) quoring_rig_fail("no timeouts are derived");
    election_timeout_us = config->election_timeout_us;
}

static void control(uint64_t now_us)
{
    (void)now_us;
    product.drive.data[0] = product.state.speed;
    product.drive.data[1] = product.status.is_missing;
    product.drive.data[2] = 1;
}

static void step(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    quoring_rig_send(&(quoring_can_frame_t){.id = LEVEL, .size = plant.level_size}, 0);
    if (!plant.is_drive_silent) quoring_rig_send(&(quoring_can_frame_t){.id = STATUS, .size = 1}, 0);
    if (plant.queued) quoring_rig_send(&plant.queue[--plant.queued], 0);
}

static void hear(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    if (frame->id == 0x202) plant.speed = frame->data[0], plant.is_missing = frame->data[1];
    if (frame->id == REASON) memcpy(plant.reason, frame->data, 8);
}

static void queue(uint32_t id, uint8_t size, uint8_t byte) { plant.queue[plant.queued++] = (quoring_can_frame_t){.id = id, .size = size, .data = {byte}}; }

int main(void)
{
    const quoring_rig_config_t config = {
        .size = sizeof config, .seed = 1, .nodes = 3, .can = {.first_id = 0x680, .bit_rate = 500000}, .erase_us = 24500, .boot = boot,
        .configured = configured, .word_write_us = 82, .erases_in_background = true, .foreign_load = 5,
    };
    quoring_rig_t *rig = quoring_rig_new_controllers(&config, control);
    const char *failure = NULL;
    QUORING_RIG_VARIABLE(rig, product);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = 40 * MS, .step = step, .hear = hear});
    RUN(11000);
    quoring_rig_hold(rig, 0, QUORING_BEGIN);
    RUN(3000);
    EXPECT(quoring_rig_holder(rig) != QUORING_NO_NODE && election_timeout_us > 0 && election_timeout_us < longest_gap_us);

    /* Each frame takes effect once and in order, with its tag. The last arrives in a failover. */
    queue(SET, 1, 30), queue(STOP, 0, 0), queue(SET, 1, 10);
    RUN(500);
    uint8_t first = quoring_rig_holder(rig);
    quoring_rig_power(rig, first, false, QUORING_OLD_FIRMWARE);
    queue(SET, 1, 40);
    RUN(1000);
    quoring_rig_power(rig, first, true, QUORING_OLD_FIRMWARE);
    RUN(2000);
    EXPECT(quoring_rig_node(rig, first) && product.state.count == 4 && !memcmp(product.state.history, "\x0A\x00\x1E\x28", 4) && plant.speed == 40);

    /* A silent monitored input is a warning, and the output stays on. */
    plant.is_drive_silent = true;
    RUN(1500);
    EXPECT(quoring_rig_holder(rig) != QUORING_NO_NODE && plant.is_missing);
    quoring_rig_node(rig, 0);
    EXPECT(quoring_controller_warning().kind == QUORING_WARNING_SILENT_DEVICE && quoring_controller_warning().id == STATUS);
    EXPECT(quoring_controller_reason().kind == QUORING_REASON_NONE);

    /* The reason frame names a short frame as the cause of a missing input. */
    plant.is_drive_silent = false, plant.level_size = 1;
    RUN(2500);
    quoring_rig_node(rig, 0);
    EXPECT(quoring_rig_holder(rig) == QUORING_NO_NODE && quoring_controller_reason().cause == QUORING_WARNING_SHORT_FRAME);
    EXPECT(!memcmp(plant.reason, "\x01\x01\x00\x04\x81\x01\x00\x00", 8));
    quoring_rig_free(rig);
    return 0;
}

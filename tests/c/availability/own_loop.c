/* Firmware with its own main loop, on today's library or that of the last release. */
#include "availability.h"
#include "rig_parts.h"

/* These times are scaled. */
enum { FIT_US = 200 * MS, BETWEEN_HEALTH_FRAMES_US = SECOND };

/* Each board has its own copy of these three. */
static uint64_t next_check_us, next_health_us;
static quoring_diagnosis_t diagnosis;

static uint64_t next_frame_us;

void boot_firmware(uint8_t id, quoring_config_t *config)
{
    (void)config;
    use_library(id, machine.is_updated[id] ? TESTED : machine.libraries[id]);
}

static void drive(quoring_t *node)
{
    uint64_t now = quoring_rig_time_us(machine.rig);
    if (is_command_due()) quoring_forget(node, quoring_submit(node, &now, sizeof now));
    if (!machine.sends_frames || now < next_frame_us) return;
    const quoring_can_frame_t frame = {.id = ACTUATOR_ID, .size = 2};
    if (quoring_rig_send_until(&frame, 0, quoring_drive_end(node)) == QUORING_OK) next_frame_us = now + scaled(BETWEEN_FRAMES_US);
}

static void send_health(uint8_t id, quoring_t *node, uint64_t now_us)
{
    quoring_can_frame_t frame = {.id = HEALTH_ID + id, .size = 8};
    next_health_us = now_us + scaled(BETWEEN_HEALTH_FRAMES_US);
    quoring_health(node, &diagnosis, frame.data);
    quoring_rig_send_on(0, &frame, 0, next_health_us);
    if (machine.links == TWO_BUSES) quoring_rig_send_on(1, &frame, 0, next_health_us);
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context;
    if (machine.trace) trace_events(id, node);
    if (quoring_may_drive(node, now_us)) {
        machine.last_active = id;
        drive(node);
    }
    if (machine.sets_fitness && now_us >= next_check_us && passes_checks(id)) {
        quoring_fit_until(node, now_us + scaled(FIT_US));
        next_check_us = now_us + cycle_us() / 4;
    }
    if (machine.is_watched && now_us >= next_health_us) send_health(id, node, now_us);
    return quoring_drive_end(node);
}

void mix_libraries(uint64_t *stream)
{
    unsigned old_boards = 1 + qrig_draw(stream, (1u << machine.boards) - 2);
    machine.is_mixed = true;
    machine.sends_frames = true;
    for (uint8_t id = 0; id < machine.boards; id++) machine.libraries[id] = old_boards >> id & 1 ? RELEASED : TESTED;
}

quoring_rig_t *new_rig(quoring_rig_config_t *config)
{
    config->step = step;
    quoring_rig_t *rig = quoring_rig_new(config);
    next_frame_us = 0;
    QUORING_RIG_VARIABLE(rig, next_check_us);
    QUORING_RIG_VARIABLE(rig, next_health_us);
    QUORING_RIG_VARIABLE(rig, diagnosis);
    if (machine.is_watched) quoring_rig_log_bus(rig, machine.trace);
    quoring_rig_device_t actuator = {.cycle_us = 60 * SECOND, .hear = hear_in_actuator};
    if (machine.sends_frames) quoring_rig_add_device(rig, &actuator);
    return rig;
}

void print_firmware(void)
{
    if (!machine.sets_fitness) printf(", no fit_until");
    for (uint8_t id = 0; id < machine.boards; id++) {
        if (machine.libraries[id] != TESTED) printf(", board %u has %s", id, LIBRARY_NAMES[machine.libraries[id]]);
    }
}

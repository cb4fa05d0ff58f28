#include "machine.h"

#include <string.h>

enum { DEVICE_CYCLE_US = 100 * MS, OLDEST_KEY_US = 300 * MS };

machine_t machine;

/* ---- The devices ----------------------------------------------------------------------------- */

static void send_byte(uint32_t id, uint8_t value) { quoring_rig_send(&(quoring_can_frame_t){.id = id, .size = 1, .data = {value}}, 0); }

static void step_sensor(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    send_byte(LEVEL_ID, machine.level);
}

static void start_drive(void *context, uint32_t random)
{
    (void)context, (void)random;
    machine.running = 0;
}

static void step_drive(void *context, uint64_t now_us)
{
    (void)context;
    if (now_us >= machine.drive_timeout_us) machine.running = 0;
    send_byte(DRIVE_STATUS_ID, machine.pump_faults);
}

/* Like an off-the-shelf drive, it obeys every frame. */
static void hear_in_drive(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags;
    if (frame->id != DRIVE_ID) return;
    quoring_rig_origin_t origin = quoring_rig_origin();
    if (origin.token == 0 || origin.late_us > 0) quoring_rig_fail("the drive has got a frame without a lease.");
    machine.starts += frame->data[0] && !machine.running;
    machine.running = frame->data[0];
    machine.drive_timeout_us = now_us + DRIVE_TIMEOUT_US;
}

/* A press can be lost, so the panel repeats STOP while the pump is on. It withdraws a frame that is
 * delayed by a loose plug, because nobody expects a pump to start later. */
static void step_panel(void *context, uint64_t now_us)
{
    (void)context;
    if (!machine.is_key_new && !(machine.key == STOP && machine.status[STATUS_IS_ON])) return;
    machine.is_key_new = false;
    machine.sent_keys++;
    quoring_rig_send_until(&(quoring_can_frame_t){.id = KEY_ID, .size = 1, .data = {machine.key}}, 0, now_us + OLDEST_KEY_US);
}

static void hear_in_panel(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    if (frame->id - STATUS_ID < NODES) memcpy(machine.status, frame->data, STATUS_SIZE);
}

/* ---- The machine ----------------------------------------------------------------------------- */

static size_t (*apply_of_pump)(void *context, const void *command, size_t size, uint8_t *response);

/* Counts each stop once, although all boards apply it, and again after a restart. */
static size_t apply_and_count_stops(void *context, const void *command, size_t size, uint8_t *response)
{
    uint64_t index = quoring_entry(quoring_controller_node())->index;
    if (size == 2 && ((const uint8_t *)command)[1] == STOP && index > machine.last_stop) {
        machine.stops++;
        machine.last_stop = index;
    }
    return apply_of_pump(context, command, size, response);
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    machine.power_ons++;
    pump_configure(config);
    apply_of_pump = config->app.apply;
    config->app.apply = apply_and_count_stops;
}

quoring_rig_t *machine_new(uint64_t seed)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .can = pump_bus, .boot = boot};
    config.can.keeps_order = true;
#ifdef PUMP_TWO_LINKS
    config.second_can = config.can;
#endif
    config.erase_us = 40 * MS;
    machine = (machine_t){0};
    quoring_rig_t *rig = quoring_rig_new_controllers(&config, pump_control);
    QUORING_RIG_VARIABLE(rig, pump);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = DEVICE_CYCLE_US, .step = step_sensor});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, DEVICE_CYCLE_US, start_drive, step_drive, hear_in_drive});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, DEVICE_CYCLE_US, NULL, step_panel, hear_in_panel});
    return rig;
}

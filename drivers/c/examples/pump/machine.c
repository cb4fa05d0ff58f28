#include "machine.h"

#include <string.h>

enum { DEVICE_CYCLE_US = 100 * MS };

machine_t machine;

/* ---- The boards, as in main.c ---------------------------------------------------------------- */

int send_until(const quoring_can_frame_t *frame, uint64_t end_us) { return quoring_rig_send_until(frame, 0, end_us); }

uint32_t load_cluster(void) { return machine.stored_cluster[pump.id]; }

int store_cluster(uint32_t cluster)
{
    machine.stored_cluster[pump.id] = cluster;
    return QUORING_OK;
}

static bool is_ready(void *context, uint8_t id, uint64_t now_us)
{
    (void)context;
    pump.id = id;
    return service_knows_cluster(now_us);
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    machine.power_ons++;
    pump_configure(config);
}

static void started(void *context, uint8_t id, quoring_t *node)
{
    (void)context, (void)id;
    pump_begin(node);
}

static void hear(void *context, uint8_t id, const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)context, (void)id;
    pump_hear(frame, flags);
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context;
    pump_step(now_us);
    repair_t *repair = service_step(machine.buttons[id], now_us);
    if (repair) quoring_rig_restart(repair);
    return machine.running ? quoring_drive_end(node) : 0;
}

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

/* Like a bought drive, it obeys whatever comes. */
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

static void start_panel(void *context, uint32_t random)
{
    (void)context, (void)random;
    machine.panel = (panel_t){0};
}

static void step_panel(void *context, uint64_t now_us)
{
    (void)context;
    quoring_can_frame_t press = {.id = KEY_ID, .size = KEY_SIZE};
    if (panel_frame(&machine.panel, (uint32_t)(now_us / MS), press.data)) quoring_rig_send(&press, 0);
    quoring_can_frame_t serial = {.id = SERIAL_ID, .size = sizeof machine.serial};
    memcpy(serial.data, &machine.serial, serial.size);
    if (now_us % SECOND < DEVICE_CYCLE_US) quoring_rig_send(&serial, 0);
}

static void hear_in_panel(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags;
    if (frame->id - STATUS_ID < NODES) machine.confirmed += panel_hear(&machine.panel, frame->data, (uint32_t)(now_us / MS));
}

/* ---- The machine ----------------------------------------------------------------------------- */

quoring_rig_t *machine_new(uint64_t seed)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .can = pump_bus, .cycle_us = CYCLE_US,
                                   .boot = boot, .started = started, .step = step, .hear = hear, .is_ready = is_ready};
    config.can.keeps_order = true;
#ifdef PUMP_TWO_LINKS
    config.second_can = config.can;
#endif
    config.erase_us = 40 * MS;
    machine = (machine_t){.serial = 4711};
    quoring_rig_t *rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, pump);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = DEVICE_CYCLE_US, .step = step_sensor});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, DEVICE_CYCLE_US, start_drive, step_drive, hear_in_drive});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, DEVICE_CYCLE_US, start_panel, step_panel, hear_in_panel});
    return rig;
}

void machine_replace(quoring_rig_t *rig, uint8_t id)
{
    machine.stored_cluster[id] = 0;
    quoring_rig_replace(rig, id);
}

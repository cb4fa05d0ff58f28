/* The devices on the bus that are not nodes. */
#include "rig.h"

uint8_t quoring_rig_add_device(quoring_rig_t *rig, const quoring_rig_device_t *device)
{
    return quoring_rig_add_device_on(rig, QUORING_FIRST_LINK, device);
}

uint8_t quoring_rig_add_device_on(quoring_rig_t *rig, uint8_t bus, const quoring_rig_device_t *device)
{
    if (bus >= MAX_LINKS || !rig->wires[bus].can || qrig_entered() || rig->stations == rig->config.nodes + MAX_DEVICES) {
        qrig_fail(rig, "the simulator takes up to 8 devices, before the first run, and only with a `bit_rate` in `can`, "
                  "or for bus 1 in `second_can`.");
        return QUORING_NO_NODE;
    }
    board_t *station = &rig->boards[rig->stations++];
    station->device = *device;
    station->bus = bus;
    if (!device->cycle_us) station->device.cycle_us = 10 * MS;
    return station->id;
}

void qrig_start_device(board_t *station)
{
    const quoring_rig_device_t *device = &station->device;
    if (device->start) device->start(device->context, qrig_random(station->rig, UINT32_MAX));
}

void qrig_step_device(board_t *station)
{
    const quoring_rig_device_t *device = &station->device;
    if (device->step) device->step(device->context, qrig_read_clock(station));
    station->next_turn = station->rig->now + device->cycle_us;
}

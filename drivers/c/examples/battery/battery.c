#include "battery.h"

#include "quoring_time.h"

enum { CLOSE = 1, REPORT };    /* the first byte of a command; REPORT has a pack and its faults */
enum { HEARD = 0x100 };        /* marks an element of `reports` that is not empty */
enum { PATIENCE_US = 500000 }; /* a leader accepts a press within this time, or never */

battery_t battery;
const quoring_can_t battery_bus = {.first_id = 0x680, .bit_rate = 250000};

/* Runs on all nodes, and again after each restart. So it only changes the state. */
static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    state_t *state = context;
    const uint8_t *bytes = command;
    uint64_t time_us = quoring_entry(battery.node)->time_us;
    if (size == 1 && bytes[0] == CLOSE && time_us != 0) state->closed_until = time_us + HOLD_US;
    if (size == 3 && bytes[0] == REPORT && bytes[1] < PACKS) state->faults[bytes[1]] = bytes[2];
    for (int pack = 0; pack < PACKS; pack++) {
        if (state->faults[pack]) state->closed_until = 0;
    }
    response[0] = state->closed_until != 0;
    return 1;
}

static uint64_t deadline(void *state) { return ((state_t *)state)->closed_until; }

static void on_deadline(void *state, uint64_t time_us)
{
    (void)time_us;
    ((state_t *)state)->closed_until = 0;
}

void battery_configure_cluster(quoring_config_t *config)
{
    config->cluster = 0x42415454;
    config->nodes = NODES;
    config->frame = FRAME;
    config->lease_drift_ppm = 200; /* for crystals */
#ifdef WITH_WITNESS
    const quoring_witness_option_t witness = {.option.size = sizeof witness, .id = WITNESS};
    quoring_add_witness(config, &witness);
#endif
}

void battery_configure_node(quoring_config_t *config)
{
    const quoring_time_t time = {
        .option.size = sizeof time, .deadline = deadline, .on_deadline = on_deadline,
        .local_deadline = deadline, /* the state has only this one */
    };
    quoring_add_time(config, &time);
    state_t *state = &battery.state;
    config->app = (quoring_app_t){.context = state, .apply = apply, .state = state, .state_size = sizeof *state};
}

void battery_hear(const quoring_can_frame_t *frame, uint8_t flags)
{
    uint32_t pack = frame->id - FIRST_PACK_ID;
    if (flags == 0 && pack < PACKS && frame->size > 0) battery.reports[pack] = HEARD | frame->data[0];
}

void battery_step(bool is_pressed, uint64_t now_us)
{
    quoring_t *node = battery.node;
    if (is_pressed && !battery.was_pressed) {
        const uint8_t command[] = {CLOSE};
        quoring_forget(node, quoring_submit_within(node, command, sizeof command, PATIENCE_US));
    }
    battery.was_pressed = is_pressed;

    /* All boards receive the pack reports, and the lease holder records one change at a time. */
    if (battery.recording > 0 && quoring_result(node, battery.recording, NULL, NULL) == QUORING_BUSY) return;
    battery.recording = 0;
    if (!quoring_may_drive(node, now_us)) return;
    for (uint8_t pack = 0; pack < PACKS && battery.recording == 0; pack++) {
        uint16_t report = battery.reports[pack];
        if (!(report & HEARD) || (uint8_t)report == battery.state.faults[pack]) continue;
        const uint8_t command[] = {REPORT, pack, (uint8_t)report};
        battery.recording = quoring_submit_within(node, command, sizeof command, PATIENCE_US);
    }
}

uint64_t battery_contactor_end(void)
{
    for (int pack = 0; pack < PACKS; pack++) {
        if (battery.reports[pack] & ~HEARD) return 0; /* opening needs no majority */
    }
    uint64_t lease_end = quoring_drive_end(battery.node);
    uint64_t hold_end = quoring_local_deadline(battery.node);
    return lease_end < hold_end ? lease_end : hold_end;
}

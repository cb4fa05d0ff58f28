/* Inputs and outputs. */
#include "controller_parts.h"

/* An output that has found no space is offered again after this time. */
enum { RETRY_US = QCTL_MS };

void quoring_add_input(quoring_input_t *input)
{
    for (const quoring_input_t *other = qctl.inputs; other; other = other->own.next) {
        if (other == input) return;
    }
    input->age_us = UINT64_MAX;
    /* The interrupt may walk the list already, so the link is written first. */
    *(quoring_input_t *volatile *)&input->own.next = qctl.inputs;
    qctl.inputs = input;
}

void quoring_add_output(quoring_output_t *output)
{
    quoring_output_t **place = &qctl.outputs;
    while (*place && *place != output) place = &(*place)->own.next;
    *place = output;
}

int qctl_check_frames(void)
{
    for (const quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        if (input->size > QUORING_DATA_BYTES) return QUORING_E_TOO_LARGE;
        if (input->bus >= QCTL_BUSES) return QUORING_E_BUS;
    }
    for (const quoring_output_t *output = qctl.outputs; output; output = output->own.next) {
        if (output->size > (output->flags & QUORING_CAN_FD ? QUORING_DATA_BYTES : 8)) return QUORING_E_TOO_LARGE;
        if (output->bus >= QCTL_BUSES) return QUORING_E_BUS;
        if (!qctl.board->send_until[output->bus]) return QUORING_E_CALLBACK;
        if (!output->period_us || !qctl.config->lease_drift_ppm) return QUORING_E_TIMEOUTS;
    }
    return qctl.board->drive_until && !qctl.config->lease_drift_ppm ? QUORING_E_TIMEOUTS : QUORING_OK;
}

/* ---- Inputs -------------------------------------------------------------------------------------
 * The interrupt raises `writes` before and after it copies a frame. So the loop has read a whole
 * frame if it finds the same even number before and after its own copy. */

static void hear(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        if (input->id != frame->id || input->bus != bus || input->flags != flags) continue;
        if (frame->size < input->size || input->size > QUORING_DATA_BYTES) continue;
        input->own.writes++;
        for (uint8_t at = 0; at < input->size; at++) input->own.data[at] = frame->data[at];
        input->own.writes++;
    }
    const qctl_service_calls_t *service = qctl.service;
    if (service) service->hear(frame, flags);
}

void quoring_controller_hear(const quoring_can_frame_t *frame, uint8_t flags) { hear(0, frame, flags); }

void quoring_controller_hear_second(const quoring_can_frame_t *frame, uint8_t flags) { hear(1, frame, flags); }

/* A frame that is being written waits for the next cycle. */
static void take_frame(quoring_input_t *input)
{
    uint8_t data[QUORING_DATA_BYTES];
    uint32_t writes = input->own.writes;
    if (writes == input->own.taken || writes % 2) return;
    for (uint8_t at = 0; at < input->size; at++) data[at] = input->own.data[at];
    if (writes != input->own.writes) return;
    for (uint8_t at = 0; at < input->size; at++) input->data[at] = data[at];
    input->count += (writes - input->own.taken) / 2;
    input->own.taken = writes;
    input->age_us = 0;
}

/* A frame counts as having come just after the last cycle. So one that has waited through a stall
 * is as old as the stall. */
void qctl_take_inputs(void)
{
    uint64_t passed_us = qctl.now_us - qctl.inputs_us;
    qctl.inputs_us = qctl.now_us;
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        take_frame(input);
        if (input->age_us != UINT64_MAX) input->age_us += passed_us;
    }
}

void qctl_clear_counts(void)
{
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) input->count = 0;
}

/* With one bus, a board that cannot send also loses the lease. With two, it would keep the lease
 * through the other one. */
static bool can_send_on(uint8_t bus)
{
    quoring_link_status_t link;
    return quoring_link_status(qctl.node, bus, &link) != QUORING_OK || link.fault == QUORING_CAUSE_NONE;
}

quoring_reason_t qctl_missing_frame(void)
{
    for (const quoring_output_t *output = qctl.outputs; output; output = output->own.next) {
        if (can_send_on(output->bus)) continue;
        return (quoring_reason_t){.kind = QUORING_REASON_OUTPUT, .id = output->id, .bus = output->bus};
    }
    for (const quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        if (!input->timeout_us || input->age_us <= input->timeout_us) continue;
        return (quoring_reason_t){.kind = QUORING_REASON_INPUT, .id = input->id, .bus = input->bus};
    }
    return (quoring_reason_t){.kind = QUORING_REASON_NONE};
}

/* ---- Outputs --------------------------------------------------------------------------------- */

int quoring_controller_send(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    if (!qctl.board || bus >= QCTL_BUSES || !qctl.board->send_until[bus]) return QUORING_E_CALLBACK;
    return qctl.board->send_until[bus](frame, flags, end_us);
}

void qctl_repeat(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us, uint32_t period_us,
                 uint64_t *due_us)
{
    if (qctl.now_us < *due_us) return;
    if (quoring_controller_send(bus, frame, flags, end_us) != QUORING_BUSY) *due_us = qctl.now_us + period_us;
}

uint64_t qctl_send_outputs(void)
{
    uint64_t next_us = UINT64_MAX;
    if (!quoring_controller_drives()) return next_us;
    for (quoring_output_t *output = qctl.outputs; output; output = output->own.next) {
        quoring_can_frame_t frame = {.id = output->id, .size = output->size};
        for (uint8_t at = 0; at < output->size; at++) frame.data[at] = output->data[at];
        qctl_repeat(output->bus, &frame, output->flags, quoring_drive_end(qctl.node), output->period_us, &output->own.due_us);
        next_us = qctl_earlier(next_us, output->own.due_us);
    }
    return next_us > qctl.now_us ? next_us : qctl.now_us + RETRY_US;
}

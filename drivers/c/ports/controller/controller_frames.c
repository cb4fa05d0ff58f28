/* Inputs and outputs. */
#include "controller_parts.h"

/* The retry delay for an output that found the CAN controller full. */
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

void quoring_add_monitored_input(quoring_input_t *input)
{
    input->own.is_monitored = true;
    quoring_add_input(input);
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
 * This is a seqlock: the interrupt increments `writes` before and after it copies a frame. So the
 * loop has read a whole frame if it finds the same even number before and after its own copy. */

static void hear(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        if (input->id != frame->id || input->bus != bus || input->flags != flags) continue;
        input->own.last_size = (uint8_t)(frame->size + 1);
        if (frame->size < input->size || input->size > QUORING_DATA_BYTES) continue;
        input->own.writes++;
        for (uint8_t at = 0; at < input->size; at++) input->own.data[at] = frame->data[at];
        input->own.writes++;
    }
    const qctl_queue_calls_t *queue = qctl.queue;
    if (queue) queue->hear(bus, frame, flags);
    const qctl_service_calls_t *service = qctl.service;
    if (service) service->hear(frame, flags);
}

void quoring_controller_hear(const quoring_can_frame_t *frame, uint8_t flags) { hear(0, frame, flags); }

void quoring_controller_hear_second(const quoring_can_frame_t *frame, uint8_t flags) { hear(1, frame, flags); }

/* Returns whether there is a new frame. One that is being written waits for the next cycle. */
static bool take_frame(quoring_input_t *input)
{
    uint8_t data[QUORING_DATA_BYTES];
    uint32_t writes = input->own.writes;
    if (writes == input->own.taken || writes % 2) return false;
    for (uint8_t at = 0; at < input->size; at++) data[at] = input->own.data[at];
    if (writes != input->own.writes) return false;
    for (uint8_t at = 0; at < input->size; at++) input->data[at] = data[at];
    input->count += (writes - input->own.taken) / 2;
    input->own.taken = writes;
    return true;
}

void qctl_take_inputs(void)
{
    for (const quoring_output_t *output = qctl.outputs; output; output = output->own.next) {
        quoring_frame_facts_t facts = {.id = output->id, .size = output->size, .flags = output->flags, .bus = output->bus};
        facts.has_data = qctl_has_data(output, QUORING_DATA_BYTES);
        quoring_cycle_output(&qctl.rules, qctl.node, &facts);
    }
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        quoring_frame_facts_t facts = {.id = input->id, .size = input->size, .flags = input->flags, .bus = input->bus};
        facts.has_data = take_frame(input);
        facts.timeout_us = input->timeout_us;
        facts.is_monitored = input->own.is_monitored;
        facts.last_size = input->own.last_size;
        input->is_missing = quoring_cycle_input(&qctl.rules, &facts, &input->own.history, &input->age_us);
    }
    if (qctl.queue) qctl.queue->check();
}

void qctl_clear_counts(void)
{
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) input->count = 0;
}

/* ---- Outputs --------------------------------------------------------------------------------- */

bool qctl_has_data(const quoring_output_t *output, uint8_t size)
{
    while (size && !output->data[size - 1]) size--;
    return size > 0;
}

static int send_frame(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    if (!qctl.board || bus >= QCTL_BUSES || !qctl.board->send_until[bus]) return QUORING_E_CALLBACK;
    qctl_expect_port_end();
    int result = qctl.board->send_until[bus](frame, flags, end_us);
    bool needs_longer_lease = end_us == qctl_lease_end() && qctl_check_port_margin(end_us);
    return needs_longer_lease && result == QUORING_E_EXPIRED ? QUORING_BUSY : result;
}

int quoring_controller_send(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    qctl_note_wanted_end(end_us);
    return send_frame(bus, frame, flags, end_us);
}

void qctl_repeat(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us, uint32_t period_us,
                 uint64_t *due_us)
{
    if (qctl.now_us < *due_us) return;
    if (send_frame(bus, frame, flags, end_us) != QUORING_BUSY) *due_us = qctl.now_us + period_us;
}

uint64_t qctl_send_outputs(void)
{
    uint64_t next_us = UINT64_MAX;
    if (!quoring_controller_drives()) return next_us;
    for (quoring_output_t *output = qctl.outputs; output; output = output->own.next) {
        quoring_can_frame_t frame = {.id = output->id, .size = output->size};
        for (uint8_t at = 0; at < output->size; at++) frame.data[at] = output->data[at];
        qctl_repeat(output->bus, &frame, output->flags, qctl_lease_end(), output->period_us, &output->own.due_us);
        next_us = qctl_earlier(next_us, output->own.due_us);
    }
    return next_us > qctl.now_us ? next_us : qctl.now_us + RETRY_US;
}

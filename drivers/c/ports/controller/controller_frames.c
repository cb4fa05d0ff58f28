/* Inputs and outputs. */
#include "controller_parts.h"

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
    input->own.traits |= QCTL_MONITORED;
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
        if (!qctl_board()->send_until[output->bus]) return QUORING_E_CALLBACK;
        if (!output->period_us || !qctl.binding.config->lease_drift_ppm) return QUORING_E_TIMEOUTS;
    }
    return QUORING_OK;
}

/* ---- Inputs -------------------------------------------------------------------------------------
 * This is a seqlock: the interrupt increments `writes` before and after it copies a frame. So the
 * loop has read a whole frame if it finds the same even number before and after its own copy. */

void qctl_store_frame(quoring_input_t *input, quoring_match_t *match, const quoring_can_frame_t *frame)
{
    input->own.last_size = (uint8_t)(frame->size + 1);
    if (frame->size < input->size || input->size > QUORING_DATA_BYTES) return;
    input->own.writes++;
    for (uint8_t at = 0; at < input->size; at++) input->own.data[at] = frame->data[at];
    if (match) match->own.id = frame->id;
    input->own.writes++;
}

static void hear(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        if (input->id != frame->id || input->bus != bus || input->flags != flags) continue;
        if (!(input->own.traits & QCTL_MATCHED)) qctl_store_frame(input, NULL, frame);
    }
    const qctl_receiver_t *matcher = qctl.matcher, *queue = qctl.queue;
    if (matcher) matcher->hear(bus, frame, flags);
    if (queue) queue->hear(bus, frame, flags);
    qctl_listener_t *hear_for_service = qctl.hear_for_service;
    if (hear_for_service) hear_for_service(bus, frame, flags);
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
    quoring_match_t *match = qctl_match_of(input);
    uint32_t id = match ? match->own.id : 0;
    if (writes != input->own.writes) return false;
    if (match) match->received_id = id;
    for (uint8_t at = 0; at < input->size; at++) input->data[at] = data[at];
    input->count += (writes - input->own.taken) / 2;
    input->own.taken = writes;
    return true;
}

void *qctl_next_input(void *previous, quoring_binding_input_t *facts)
{
    quoring_input_t *input = previous ? ((quoring_input_t *)previous)->own.next : qctl.inputs;
    if (!input) return NULL;
    facts->frame = (quoring_binding_frame_t){input->id, input->size, input->flags, input->bus};
    facts->timeout_us = input->timeout_us;
    facts->has_frame = take_frame(input);
    uint8_t traits = input->own.traits;
    input->own.traits = traits & (uint8_t)~QCTL_HAS_OWN_FRAME;
    if (traits & QCTL_HAS_OWN_FRAME) facts->has_frame = true;
    facts->last_size = input->own.last_size;
    facts->is_monitored = traits & QCTL_MONITORED;
    facts->is_live = traits & QCTL_LIVE;
    facts->history = &input->own.history;
    facts->age_us = &input->age_us;
    facts->is_missing = &input->is_missing;
    return input;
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

void *qctl_next_output(void *previous, quoring_binding_output_t *facts)
{
    quoring_output_t *output = previous ? ((quoring_output_t *)previous)->own.next : qctl.outputs;
    if (!output) return NULL;
    facts->frame = (quoring_binding_frame_t){output->id, output->size, output->flags, output->bus};
    facts->period_us = output->period_us;
    facts->has_data = qctl_has_data(output, QUORING_DATA_BYTES);
    facts->data = output->data;
    facts->due_us = &output->own.due_us;
    if (qctl.find_change) qctl.find_change(output, facts);
    return output;
}

/* The outputs that need their last frame: live ones, and those that are sent on a change. */
#include "controller_parts.h"

static quoring_change_t *change_of(const quoring_output_t *output)
{
    quoring_change_t *change = qctl.changes;
    while (change && change->own.output != output) change = change->own.next;
    return change;
}

static void find_change(const quoring_output_t *output, quoring_binding_output_t *facts)
{
    const quoring_change_t *change = change_of(output);
    /* The cycle also runs with a size that quoring_controller_open() has refused. */
    if (!change || output->size > QUORING_DATA_BYTES) return;
    facts->min_interval_us = change->min_interval_us;
    for (uint8_t at = 0; at < output->size; at++) facts->has_changed |= output->data[at] != change->own.sent[at];
}

/* The seqlock supports one writer, so the loop bypasses it. A frame that waits there is older. */
static void hear_own(quoring_input_t *input, const quoring_output_t *output)
{
    input->own.taken = input->own.writes & ~(uint32_t)1;
    for (uint8_t at = 0; at < input->size; at++) input->data[at] = output->data[at];
    input->count++;
    input->own.traits |= QCTL_HAS_OWN_FRAME;
}

static void note_sent(const quoring_output_t *output)
{
    quoring_change_t *change = change_of(output);
    for (uint8_t at = 0; change && at < output->size; at++) change->own.sent[at] = output->data[at];
    for (quoring_input_t *input = qctl.inputs; input; input = input->own.next) {
        bool is_same = input->id == output->id && input->bus == output->bus && input->flags == output->flags;
        if (is_same && (input->own.traits & QCTL_LIVE)) hear_own(input, output);
    }
}

void quoring_add_live_output(quoring_output_t *output, quoring_input_t *last)
{
    last->id = output->id;
    last->size = output->size;
    last->flags = output->flags;
    last->bus = output->bus;
    last->timeout_us = output->period_us;
    last->own.traits |= QCTL_LIVE;
    qctl.note_sent = note_sent;
    quoring_add_input(last);
    quoring_add_output(output);
}

void quoring_add_output_on_change(quoring_output_t *output, quoring_change_t *change)
{
    quoring_change_t **place = &qctl.changes;
    while (*place && *place != change) place = &(*place)->own.next;
    if (*place && change->own.output != output) qctl.mistake = "each output needs a quoring_change_t of its own";
    *place = change;
    change->own.output = output;
    qctl.find_change = find_change;
    qctl.note_sent = note_sent;
    quoring_add_output(output);
}

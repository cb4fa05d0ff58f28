/* Commands, from `control` and from the frames of a tool. */
#include "controller_parts.h"

/* ---- Slots --------------------------------------------------------------------------------------
 * A slot is in the list from its submission until `control` has seen how it ended. */

/* The product may have cleared `has_ended`, so only the list tells whether the slot is in it. */
void qctl_await(quoring_command_t *command)
{
    const quoring_command_t *listed = qctl.commands;
    while (listed && listed != command) listed = listed->own.next;
    if (!listed) {
        command->own.next = qctl.commands;
        qctl.commands = command;
    }
    qctl.needs_cycle = command->own.request > 0 || qctl.needs_cycle;
}

bool quoring_controller_submit(quoring_command_t *command, const void *bytes, size_t size)
{
    if (!qctl.node || quoring_cycle_submit(&qctl.rules, qctl.node, &command->own.request, bytes, size, command->within_us)) return false;
    qctl_await(command);
    return true;
}

bool quoring_controller_read(quoring_command_t *command)
{
    if (!qctl.node || quoring_cycle_read(qctl.node, &command->own.request)) return false;
    qctl_await(command);
    return true;
}

void qctl_collect_results(void)
{
    for (quoring_command_t **place = &qctl.commands, *command; (command = *place);) {
        command->has_ended = false;
        if (!command->own.request) {
            *place = command->own.next;
            continue;
        }
        int result = quoring_cycle_result(qctl.node, &command->own.request, command->response, &command->response_size);
        command->has_ended = result != QUORING_BUSY;
        if (command->has_ended) command->result = result;
        place = &command->own.next;
    }
}

/* ---- Command inputs -------------------------------------------------------------------------- */

qctl_queue_t qctl_queue;

/* The queue supports one writer, so only one interrupt. */
static int open_queue(void)
{
    for (const quoring_command_input_t *input = qctl_queue.inputs; input; input = input->own.next) {
        if (input->size > QUORING_DATA_BYTES) return QUORING_E_TOO_LARGE;
        if (input->bus >= QCTL_BUSES || input->bus != qctl_queue.inputs->bus) return QUORING_E_BUS;
    }
    return QUORING_OK;
}

static void queue_frame(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    quoring_command_input_t *input = qctl_queue.inputs;
    while (input && (input->id != frame->id || input->bus != bus || input->flags != flags)) input = input->own.next;
    if (!input) return;
    input->own.last_size = (uint8_t)(frame->size + 1);
    if (frame->size < input->size || input->size > QUORING_DATA_BYTES) return;
    if (qctl_queue.heard - qctl_queue.forwarded == QUORING_QUEUED_FRAMES) {
        qctl_queue.overflowed = input;
        return;
    }
    qctl_queued_t *queued = &qctl_queue.frames[qctl_queue.heard % QUORING_QUEUED_FRAMES];
    queued->input = input;
    queued->command[0] = input->tag;
    for (uint8_t at = 0; at < input->size; at++) queued->command[at + (input->tag != 0)] = frame->data[at];
    qctl_queue.heard++;
}

static quoring_frame_facts_t facts_of(const quoring_command_input_t *input)
{
    return (quoring_frame_facts_t){.id = input->id, .size = input->size, .flags = input->flags, .bus = input->bus};
}

/* To the library, these are inputs without a timeout, so it finds the same mistakes. */
static void check_command_inputs(void)
{
    for (const quoring_command_input_t *input = qctl_queue.inputs; input; input = input->own.next) {
        quoring_frame_facts_t facts = facts_of(input);
        uint64_t age_us;
        facts.last_size = input->own.last_size;
        quoring_cycle_input(&qctl.rules, &facts, &(quoring_input_history_t){{0}}, &age_us);
        if (qctl_queue.overflowed != input) continue;
        qctl_queue.overflowed = NULL;
        quoring_cycle_drop(&qctl.rules, &facts);
    }
}

static void forward_frames(void)
{
    for (uint32_t heard = qctl_queue.heard; qctl_queue.stamped != heard; qctl_queue.stamped++) {
        qctl_queue.frames[qctl_queue.stamped % QUORING_QUEUED_FRAMES].heard_us = qctl_queue.stamped_us;
    }
    qctl_queue.stamped_us = (uint32_t)qctl.now_us;
    quoring_cycle_update_gate(qctl.node, &qctl_queue.gate);
    for (; qctl_queue.forwarded != qctl_queue.stamped; qctl_queue.forwarded++) {
        const qctl_queued_t *queued = &qctl_queue.frames[qctl_queue.forwarded % QUORING_QUEUED_FRAMES];
        quoring_frame_facts_t facts = facts_of(queued->input);
        facts.size += queued->input->tag != 0;
        facts.timeout_us = queued->input->within_us;
        facts.age_us = qctl_queue.stamped_us - queued->heard_us;
        facts.free_percent = (uint8_t)(100 - (qctl_queue.stamped - qctl_queue.forwarded) * 100 / QUORING_QUEUED_FRAMES);
        uint8_t command[sizeof queued->command];
        for (uint8_t at = 0; at < facts.size; at++) command[at] = queued->command[at];
        if (quoring_cycle_forward(&qctl.rules, qctl.node, &qctl_queue.gate, &facts, command) != QUORING_OK) return;
        qctl.needs_cycle = true;
    }
}

void quoring_add_command_input(quoring_command_input_t *input)
{
    static const qctl_queue_calls_t calls = {open_queue, queue_frame, check_command_inputs, forward_frames};
    for (const quoring_command_input_t *other = qctl_queue.inputs; other; other = other->own.next) {
        if (other == input) return;
    }
    /* The interrupt may walk the list already, so the link is written first. */
    *(quoring_command_input_t *volatile *)&input->own.next = qctl_queue.inputs;
    qctl_queue.inputs = input;
    qctl.queue = &calls;
}

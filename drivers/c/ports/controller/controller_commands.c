/* Commands, from `control` and from the frames of a tool. */
#include "controller_parts.h"

/* ---- Slots --------------------------------------------------------------------------------------
 * A slot is in the list from its submission until `control` has seen how it ended. */

/* The product may have cleared `has_ended`, so only the list tells whether the slot is in it. */
static void await(quoring_command_t *command, quoring_request_t request)
{
    command->own.request = request;
    const quoring_command_t *listed = qctl.commands;
    while (listed && listed != command) listed = listed->own.next;
    if (!listed) {
        command->own.next = qctl.commands;
        qctl.commands = command;
    }
    qctl.has_request |= request > 0;
}

bool quoring_controller_submit(quoring_command_t *command, const void *bytes, size_t size)
{
    if (!qctl.binding.node || command->own.request) return false;
    await(command, quoring_binding_submit(&qctl.binding, bytes, size, command->within_us));
    return true;
}

bool quoring_controller_read(quoring_command_t *command)
{
    if (!qctl.binding.node || command->own.request) return false;
    await(command, quoring_read(qctl.binding.node));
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
        int result = quoring_result(qctl.binding.node, command->own.request, command->response, &command->response_size);
        command->has_ended = result != QUORING_BUSY;
        if (command->has_ended) {
            command->result = result;
            command->own.request = 0;
        }
        place = &command->own.next;
    }
}

/* ---- Command inputs -------------------------------------------------------------------------- */

qctl_queue_t qctl_queue;

/* The queue supports one writer, so only one interrupt. */
static int check_queue(void)
{
    for (const quoring_command_input_t *input = qctl_queue.inputs; input; input = input->own.next) {
        if (input->size > QUORING_DATA_BYTES) return QUORING_E_TOO_LARGE;
        if (input->bus >= QCTL_BUSES || input->bus != qctl_queue.inputs->bus) return QUORING_E_BUS;
    }
    return QUORING_OK;
}

static quoring_command_input_t *input_of(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    for (quoring_command_input_t *input = qctl_queue.inputs; input; input = input->own.next) {
        if (input->bus == bus && input->flags == flags && qctl_matches(qctl_match_of(input), input->id, frame)) return input;
    }
    return NULL;
}

static void queue_frame(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    quoring_command_input_t *input = input_of(bus, frame, flags);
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

/* To the library, these are inputs without a timeout, so it finds the same mistakes. */
static void *next_input(void *previous, quoring_binding_input_t *facts)
{
    quoring_command_input_t *input = previous ? ((quoring_command_input_t *)previous)->own.next : qctl_queue.inputs;
    if (!input) return NULL;
    facts->frame = (quoring_binding_frame_t){input->id, input->size, input->flags, input->bus};
    facts->last_size = input->own.last_size;
    facts->has_overflowed = qctl_queue.overflowed == input;
    if (facts->has_overflowed) qctl_queue.overflowed = NULL;
    return input;
}

/* The interrupt reads no clock, so a new frame gets the time of the previous call. */
static void stamp(uint64_t now_us)
{
    for (uint32_t heard = qctl_queue.heard; qctl_queue.stamped != heard; qctl_queue.stamped++) {
        qctl_queue.frames[qctl_queue.stamped % QUORING_QUEUED_FRAMES].heard_us = qctl_queue.stamped_us;
    }
    qctl_queue.stamped_us = (uint32_t)now_us;
}

static bool peek(quoring_binding_queued_t *oldest)
{
    if (qctl_queue.forwarded == qctl_queue.stamped) return false;
    const qctl_queued_t *queued = &qctl_queue.frames[qctl_queue.forwarded % QUORING_QUEUED_FRAMES];
    const quoring_command_input_t *input = queued->input;
    oldest->frame = (quoring_binding_frame_t){input->id, (uint8_t)(input->size + (input->tag != 0)), input->flags, input->bus};
    oldest->within_us = input->within_us;
    oldest->age_us = qctl_queue.stamped_us - queued->heard_us;
    oldest->queued = qctl_queue.stamped - qctl_queue.forwarded;
    oldest->capacity = QUORING_QUEUED_FRAMES;
    for (uint8_t at = 0; at < oldest->frame.size; at++) oldest->command[at] = queued->command[at];
    if (qctl_queue.filter) qctl_queue.filter(oldest);
    return true;
}

static void pop(void) { qctl_queue.forwarded++; }

static bool repeats_predecessor(uint32_t number)
{
    const qctl_queued_t *queued = &qctl_queue.frames[number % QUORING_QUEUED_FRAMES];
    const qctl_queued_t *before = &qctl_queue.frames[(number - 1) % QUORING_QUEUED_FRAMES];
    const quoring_command_input_t *input = queued->input;
    if (input != before->input) return false;
    uint8_t command[sizeof queued->command], size = (uint8_t)(input->size + (input->tag != 0));
    for (uint8_t at = 0; at < size; at++) {
        command[at] = queued->command[at];
        if (command[at] != before->command[at]) return false;
    }
    return qctl_queue.is_repeat(command, size);
}

/* The repeats of an idle keypad must not push out a command that waits for a leader. The other
 * frames move toward the newest one, so the interrupt's part of the queue is not touched. */
static void remove_repeats(void)
{
    uint32_t oldest = qctl_queue.forwarded, kept = qctl_queue.stamped;
    for (uint32_t number = kept; number-- != oldest;) {
        if (number != oldest && repeats_predecessor(number)) continue;
        if (--kept == number) continue;
        qctl_queued_t *to = &qctl_queue.frames[kept % QUORING_QUEUED_FRAMES];
        const qctl_queued_t *from = &qctl_queue.frames[number % QUORING_QUEUED_FRAMES];
        to->input = from->input;
        to->heard_us = from->heard_us;
        for (size_t at = 0; at < sizeof to->command; at++) to->command[at] = from->command[at];
    }
    qctl_queue.forwarded = kept;
}

static void filter(quoring_binding_queued_t *oldest)
{
    quoring_status_t status;
    oldest->has_filter = true;
    oldest->is_repeat = false;
    if (quoring_status(qctl.binding.node, &status) != QUORING_OK || status.is_restoring) return;
    oldest->is_repeat = qctl_queue.is_repeat(oldest->command, oldest->frame.size);
    remove_repeats();
    oldest->queued = qctl_queue.stamped - qctl_queue.forwarded;
}

void quoring_add_repeat_filter(bool (*is_repeat)(const void *command, size_t size))
{
    qctl_queue.is_repeat = is_repeat;
    qctl_queue.filter = is_repeat ? filter : NULL;
}

void quoring_add_command_input(quoring_command_input_t *input)
{
    static const qctl_receiver_t calls = {check_queue, queue_frame};
    static const quoring_binding_queue_t queue = {next_input, stamp, peek, pop};
    for (const quoring_command_input_t *other = qctl_queue.inputs; other; other = other->own.next) {
        if (other == input) return;
    }
    /* The interrupt may walk the list already, so the link is written first. */
    *(quoring_command_input_t *volatile *)&input->own.next = qctl_queue.inputs;
    qctl_queue.inputs = input;
    qctl.queue = &calls;
    quoring_binding_add_queue(&qctl.binding, &queue);
}

/* The identifier of the lost frame is unknown. */
static void note_overrun(void) { qctl_queue.overflowed = qctl_queue.inputs; }

/* The pages of one identifier share a filter. */
static bool is_last_with_its_id(const quoring_command_input_t *input)
{
    const quoring_command_input_t *other = input->own.next;
    while (other && (other->id != input->id || other->flags != input->flags)) other = other->own.next;
    return !other;
}

int quoring_add_command_fifo(int (*add_filter)(uint8_t bus, uint32_t id, uint8_t flags, void (*on_overrun)(void)))
{
    int result = add_filter ? QUORING_OK : QUORING_E_CALLBACK;
    /* Commands in two FIFOs would lose their order. */
    for (const quoring_match_t *match = qctl.matches; match; match = match->own.next) {
        if (match->own.is_command && match->id_mask) return QUORING_E_ARGUMENT;
    }
    for (const quoring_command_input_t *input = qctl_queue.inputs; input && result == QUORING_OK; input = input->own.next) {
        if (is_last_with_its_id(input)) result = add_filter(input->bus, input->id, input->flags, note_overrun);
    }
    return result;
}

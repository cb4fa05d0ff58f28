/* Inputs with an identifier mask or a page. The matches have a list of their own, so only a program
 * that uses them pays for them. */
#include "controller_parts.h"

static quoring_binding_frame_t frame_of(const quoring_match_t *match)
{
    const quoring_input_t *input = match->own.input;
    const quoring_command_input_t *command = match->own.input;
    if (match->own.is_command) return (quoring_binding_frame_t){command->id, command->size, command->flags, command->bus};
    return (quoring_binding_frame_t){input->id, input->size, input->flags, input->bus};
}

static bool are_pages_disjoint(const quoring_match_t *one, const quoring_match_t *other)
{
    return other && one->position == other->position && ((one->value ^ other->value) & one->mask & other->mask);
}

static bool shares_frames_with_other_command(const quoring_match_t *match)
{
    const quoring_command_input_t *input = match->own.input;
    for (const quoring_command_input_t *other = qctl_queue.inputs; other; other = other->own.next) {
        const quoring_match_t *of_other = qctl_match_of(other);
        bool shares_id = !((input->id ^ other->id) & qctl_id_mask(match) & qctl_id_mask(of_other)) && input->flags == other->flags;
        if (other != input && shares_id && !are_pages_disjoint(match, of_other)) return true;
    }
    return false;
}

/* Returns NULL if there is none. */
static const char *mistake_in(const quoring_match_t *match)
{
    quoring_binding_frame_t frame = frame_of(match);
    if ((match->value & ~match->mask) || (match->mask ? match->position >= frame.size : match->position)) {
        return "a page needs a `position` below `size`, and a `value` within `mask`";
    }
    if (match->id_mask && quoring_binding_overlaps(&qctl.binding, &frame, match->id_mask)) {
        return "an `id_mask` matches frames of the cluster or the service";
    }
    return match->own.is_command && shares_frames_with_other_command(match) ? "two command inputs match the same frame" : NULL;
}

static int check_matches(void)
{
    for (const quoring_match_t *match = qctl.matches; match && !qctl.mistake; match = match->own.next) qctl.mistake = mistake_in(match);
    return qctl.mistake ? QUORING_E_ARGUMENT : QUORING_OK;
}

static void hear(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    for (quoring_match_t *match = qctl.matches; match; match = match->own.next) {
        quoring_input_t *input = match->own.input;
        if (match->own.is_command || input->bus != bus || input->flags != flags) continue;
        if (qctl_matches(match, input->id, frame)) qctl_store_frame(input, match, frame);
    }
}

static void add_match(quoring_match_t *match, void *input, bool is_command)
{
    static const qctl_receiver_t calls = {check_matches, hear};
    for (const quoring_match_t *other = qctl.matches; other; other = other->own.next) {
        if (other != match && other->own.input != input) continue;
        if (other != match || other->own.input != input) qctl.mistake = "each input needs one quoring_match_t of its own";
        return;
    }
    /* The interrupt may walk the list already, so the match is written first. */
    volatile quoring_match_t *written = match;
    written->own.input = input;
    written->own.is_command = is_command;
    written->own.next = qctl.matches;
    qctl.matches = match;
    qctl.matcher = &calls;
}

void quoring_add_matching_input(quoring_input_t *input, quoring_match_t *match)
{
    input->own.traits |= QCTL_MATCHED;
    /* If the input was added before, it may contain a frame of another page. */
    input->own.taken = input->own.writes & ~(uint32_t)1;
    input->own.last_size = 0;
    add_match(match, input, false);
    quoring_add_input(input);
}

void quoring_add_matching_command_input(quoring_command_input_t *input, quoring_match_t *match)
{
    add_match(match, input, true);
    quoring_add_command_input(input);
}

/* Stray bytes: those of the named variables that only `apply` and `on_deadline` change, but that
 * lie outside the state. A snapshot lacks them, so a restart can lose them.
 *
 * That is fine for statistics, so the simulator needs evidence that they are more. It watches the
 * outputs of the lease holder: if a steady output changes after commands that have changed stray
 * bytes but not the state, the output depends on those bytes. The simulator only observes, and
 * changes no run. */
#include "rig.h"

/* One change of an output can be chance. */
enum { CONVINCING_EVIDENCE = 2 };

/* A range of bytes in a sentence continues over the upper bytes of a number. */
enum { LONGEST_FIELD = 8, NAMES_BYTES = 160 };

struct byte_notes {
    bool is_changed_by_apply, is_changed_elsewhere;
    uint64_t changed_at;             /* in the active node's `applies` */
    int evidence[WATCHED_OUTPUTS];   /* its changes that an output has followed, less the others */
};

#define EACH_VARIABLE(variable, rig) for (variable_t *variable = (rig)->variables; variable; variable = variable->next)

/* ---- Around `apply` and `on_deadline` -------------------------------------------------------- */

void qrig_before_change(board_t *board)
{
    if (!board->app.state) return;
    qrig_copy(&board->rig->holder.state, board->app.state, board->app.state_size);
    EACH_VARIABLE(variable, board->rig) {
        const uint8_t *bytes = variable->address;
        size_t size = variable->first.size;
        bytes_t *known = &variable->at_change[board->id];
        if (!variable->notes) variable->notes = memset(qrig_resize(NULL, size * sizeof(byte_notes_t)), 0, size * sizeof(byte_notes_t));
        for (size_t at = 0; board->has_applied && at < size; at++) {
            if (bytes[at] != known->bytes[at]) variable->notes[at].is_changed_elsewhere = true;
        }
        qrig_copy(known, bytes, size);
    }
}

void qrig_after_change(board_t *board)
{
    if (!board->app.state) return;
    holder_notes_t *holder = &board->rig->holder;
    bool is_holder = board == holder->board;
    holder->applies += is_holder;
    if (is_holder && memcmp(holder->state.bytes, board->app.state, board->app.state_size) != 0) holder->state_changed_at = holder->applies;
    board->has_applied = true;
    EACH_VARIABLE(variable, board->rig) {
        const uint8_t *bytes = variable->address;
        uint8_t *known = variable->at_change[board->id].bytes;
        for (size_t at = 0; at < variable->first.size; at++) {
            if (bytes[at] == known[at]) continue;
            known[at] = bytes[at];
            if ((uintptr_t)&bytes[at] - (uintptr_t)board->app.state < board->app.state_size) continue;
            variable->notes[at].is_changed_by_apply = true;
            if (is_holder) variable->notes[at].changed_at = holder->applies;
        }
    }
}

/* ---- The outputs ----------------------------------------------------------------------------- */

/* Returns NULL if the holder has more outputs than the simulator watches. */
static output_notes_t *notes_of_output(holder_notes_t *holder, uint64_t key)
{
    for (unsigned at = 0; at < holder->output_count; at++) {
        if (holder->outputs[at].key == key) return &holder->outputs[at];
    }
    if (holder->output_count == WATCHED_OUTPUTS) return NULL;
    holder->outputs[holder->output_count].key = key;
    return &holder->outputs[holder->output_count++];
}

static void weigh(quoring_rig_t *rig, const output_notes_t *output, int evidence)
{
    EACH_VARIABLE(variable, rig) {
        for (size_t at = 0; variable->notes && at < variable->first.size; at++) {
            byte_notes_t *notes = &variable->notes[at];
            if (notes->changed_at > output->seen_at) notes->evidence[output - rig->holder.outputs] += evidence;
        }
    }
}

void qrig_note_output(board_t *board, uint64_t key, const void *bytes, size_t size)
{
    holder_notes_t *holder = &board->rig->holder;
    uint32_t token = qrig_token(board);
    output_notes_t *output = token ? notes_of_output(holder, key) : NULL;
    if (!output) return;
    holder->board = board;
    uint32_t sum = quoring_crc32c(0, bytes, size);
    bool is_same_holder = token == output->token;
    bool has_only_strays_changed = holder->applies > output->seen_at && holder->state_changed_at <= output->seen_at;
    if (is_same_holder && output->is_steady && has_only_strays_changed) weigh(board->rig, output, sum != output->sum ? 1 : -1);
    *output = (output_notes_t){key, holder->applies, token, sum, .is_steady = is_same_holder && sum == output->sum};
}

/* ---- The report ------------------------------------------------------------------------------ */

/* A flag that the loop clears is not state, nor is anything else that it writes. */
static bool is_stray(const variable_t *variable, size_t at)
{
    return variable->notes && variable->notes[at].is_changed_by_apply && !variable->notes[at].is_changed_elsewhere;
}

static void name_range(char names[NAMES_BYTES], const variable_t *variable, size_t first, size_t last)
{
    size_t used = strlen(names);
    char range[64];
    snprintf(range, sizeof range, first == last ? "byte %lu" : "bytes %lu to %lu", (unsigned long)first, (unsigned long)last);
    snprintf(names + used, NAMES_BYTES - used, "%s%s of `%s`", used ? ", " : "", range, variable->name);
}

const char *qrig_name_strays(quoring_rig_t *rig)
{
    char names[NAMES_BYTES] = "";
    EACH_VARIABLE(variable, rig) {
        for (size_t first = 0; first < variable->first.size; first++) {
            if (!is_stray(variable, first)) continue;
            size_t last = first;
            for (size_t at = first; at < variable->first.size && at <= last + LONGEST_FIELD; at++) {
                if (is_stray(variable, at)) last = at;
            }
            name_range(names, variable, first, last);
            first = last;
        }
    }
    if (!names[0]) return "";
    snprintf(rig->strays, sizeof rig->strays, " `apply` or `on_deadline` changes %s, outside of the state.", names);
    return rig->strays;
}

static bool has_evidence(const quoring_rig_t *rig)
{
    EACH_VARIABLE(variable, rig) {
        for (size_t at = 0; at < variable->first.size; at++) {
            for (unsigned output = 0; is_stray(variable, at) && output < WATCHED_OUTPUTS; output++) {
                if (variable->notes[at].evidence[output] >= CONVINCING_EVIDENCE) return true;
            }
        }
    }
    return false;
}

void qrig_check_strays(quoring_rig_t *rig)
{
    static const char ADVICE[] = "A snapshot lacks those bytes, so a restart can lose them. Check `state` and `state_size`, "
                                 "or move them into the state.";
    static bool has_warned;
    const char *strays = qrig_name_strays(rig);
    if (has_evidence(rig)) qrig_fail(rig, "commands change the output, but not the state.%s %s", strays, ADVICE);
    if (rig->failure[0] || !strays[0] || has_warned) return;
    fprintf(stderr, "Simulator warning:%s %s For statistics, ignore this.\n", strays, ADVICE);
    has_warned = true;
}

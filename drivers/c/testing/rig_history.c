/* The history of commands, responses and states. The first board that reaches an entry writes it,
 * and all others are compared with that, also after their restarts. */
#include "rig.h"

#define NO_DIFFERENCE SIZE_MAX

enum { PIECE = 64, STACK_BYTES = 4096 };

static entry_t *entry_at(quoring_rig_t *rig, uint64_t index)
{
    if (index >= rig->history_size) {
        size_t size = 2 * (size_t)index + 1;
        rig->history = qrig_resize(rig->history, size * sizeof(entry_t));
        memset(rig->history + rig->history_size, 0, (size - rig->history_size) * sizeof(entry_t));
        rig->history_size = size;
    }
    return &rig->history[index];
}

static void clear_entry(entry_t *entry)
{
    free(entry->command.bytes);
    for (int firmware = 0; firmware < FIRMWARES; firmware++) {
        free(entry->outcomes[firmware].state.bytes);
        free(entry->outcomes[firmware].response.bytes);
    }
    memset(entry, 0, sizeof *entry);
}

void qrig_forget_history(quoring_rig_t *rig, uint64_t last)
{
    for (uint64_t index = last + 1; index < rig->history_size; index++) clear_entry(&rig->history[index]);
    rig->last_command = earlier(rig->last_command, last);
    rig->lineage = (lineage_t){.rescues = rig->lineage.rescues + 1};
}

void qrig_free_history(quoring_rig_t *rig)
{
    for (size_t index = 0; index < rig->history_size; index++) clear_entry(&rig->history[index]);
    EACH_BOARD(board, rig) free(board->seen_state.bytes);
    free(rig->history);
    free(rig->saved.bytes);
    free(rig->holder.state.bytes);
}

/* Keeps the first bytes that it gets, and returns whether these are the same. */
static bool agrees(bytes_t *first, const void *bytes, size_t size)
{
    if (!first->bytes) qrig_copy(first, bytes, size);
    return first->size == size && memcmp(first->bytes, bytes, size) == 0;
}

/* ---- States ---------------------------------------------------------------------------------- */

/* Returns the bytes that a snapshot would contain. They are valid until the next call. */
static bytes_t state_of(board_t *board)
{
    const quoring_app_t *app = &board->app;
    if (app->state) return (bytes_t){app->state, app->state_size};
    bytes_t *saved = &board->rig->saved;
    size_t limit = (size_t)board->config.flash.snapshot_pages * board->config.flash.page_size;
    if (saved->size < limit + PIECE) *saved = (bytes_t){qrig_resize(saved->bytes, limit + PIECE), limit + PIECE};
    for (size_t size = 0; size <= limit;) {
        size_t piece = app->save(app->context, size, saved->bytes + size, PIECE);
        if (!piece) return (bytes_t){saved->bytes, size};
        size += piece < PIECE ? piece : PIECE;
    }
    qrig_fail(board->rig, "the state of board %u outgrows `snapshot_pages`, or `save` never returns 0.", board->id);
    return (bytes_t){saved->bytes, 0};
}

/* A shorter state continues with zeros, as it does when later firmware restores it. */
static size_t first_difference(bytes_t one, bytes_t other)
{
    if (one.size == other.size && memcmp(one.bytes, other.bytes, one.size) == 0) return NO_DIFFERENCE;
    for (size_t at = 0; at < one.size || at < other.size; at++) {
        if ((at < one.size ? one.bytes[at] : 0) != (at < other.size ? other.bytes[at] : 0)) return at;
    }
    return NO_DIFFERENCE;
}

/* Only an address far above all usual numbers can be told from data. */
static bool is_near(uint64_t value, uint64_t address)
{
    const uint64_t reach = 1 << 20;
    return address >> 40 && value - address + reach < 2 * reach;
}

/* All boards run one program, so their pointers into it would never differ. */
static bool points_into_program(const board_t *board, uintptr_t value)
{
    for (const variable_t *variable = board->rig->variables; variable; variable = variable->next) {
        if (is_near(value, (uintptr_t)variable->address)) return true;
    }
    return is_near(value, (uintptr_t)board->app.apply) || is_near(value, (uintptr_t) "a constant");
}

static void check_pointers(const board_t *board, bytes_t state)
{
    for (size_t at = 0; at + sizeof(uintptr_t) <= state.size; at += sizeof(uintptr_t)) {
        uintptr_t value;
        memcpy(&value, state.bytes + at, sizeof value);
        if (!points_into_program(board, value)) continue;
        qrig_fail(board->rig, "the state holds a pointer at byte %lu. A snapshot carries it to other boards and to "
                  "later firmware, where it is wrong. Store an index instead.", (unsigned long)at);
    }
}

static const char OTHER_FIRMWARE[] = " Or it is because their firmware differs: new fields must begin at 0, and `apply` "
                                     "may change them or its rules only if quoring_entry() has the new version.";

const char *qrig_explain_difference(bool has_restored)
{
    if (has_restored) return "One has restored a snapshot, so `save` or `restore` probably forgets a field.";
    return "Probably `apply` uses a clock, a random number or a variable outside of the state, or copies a pointer or "
           "the padding of a structure.";
}

static const char *likely_cause(const board_t *board, const outcome_t *first, uint64_t index)
{
    if (index == 0) return "`boot` must reset the whole state, to the same bytes on all boards and without a pointer.";
    return qrig_explain_difference(board->has_restored || first->has_restored);
}

static void compare_state(board_t *board, uint64_t index)
{
    bytes_t state = state_of(board);
    outcome_t *outcomes = entry_at(board->rig, index)->outcomes;
    outcome_t *own = &outcomes[board->firmware];
    if (!own->state.bytes) {
        check_pointers(board, state);
        qrig_copy(&own->state, state.bytes, state.size);
        own->board = board->id;
        own->has_restored = board->has_restored;
    }
    for (uint8_t firmware = 0; firmware < FIRMWARES; firmware++) {
        const outcome_t *first = &outcomes[firmware];
        /* Each firmware may `save` in a format of its own. */
        if (!first->state.bytes || (first != own && !board->app.state)) continue;
        size_t at = first_difference(first->state, state);
        if (at == NO_DIFFERENCE) continue;
        qrig_fail(board->rig, "the states differ at entry %lu: byte %lu on board %u is not what board %u had%s. %s%s%s",
                  (unsigned long)index, (unsigned long)at, board->id, first->board,
                  first == own ? "" : " with the other firmware", likely_cause(board, first, index), first == own ? "" : OTHER_FIRMWARE,
                  qrig_name_strays(board->rig));
    }
    board->seen_index = index;
    qrig_copy(&board->seen_state, state.bytes, state.size);
}

void qrig_check_first_state(board_t *board) { compare_state(board, 0); }

static void fail_for_lost_command(const board_t *board, uint64_t index)
{
    qrig_fail(board->rig, "a finished command is gone: board %u has another entry %lu. Too many logs were erased or "
              "replaced (see \"Known limits\").", board->id, (unsigned long)index);
}

void qrig_check_state(board_t *board, const quoring_status_t *status)
{
    if (board->log.is_foreign) return;
    if (!board->rig->lineage.cluster && status->committed) board->rig->lineage.cluster = board->config.cluster;
    /* While an entry waits, a timer may already have changed the state for it. */
    if (status->is_restoring || status->applied != status->committed) return;
    if (status->applied != board->seen_index) {
        bool is_without_command = status->applied > status->snapshot;
        if (is_without_command && entry_at(board->rig, status->applied)->command.bytes) {
            fail_for_lost_command(board, status->applied);
        }
        compare_state(board, status->applied);
        return;
    }
    size_t at = first_difference(board->seen_state, state_of(board));
    if (at == NO_DIFFERENCE) return;
    qrig_fail(board->rig, "byte %lu of the state of board %u has changed outside of `apply`. Submit a command "
              "instead, or move that field out of the state.", (unsigned long)at, board->id);
}

/* ---- The callbacks that the node gets -------------------------------------------------------- */

/* Leaves other bytes on the stack each time, so that padding and unset variables differ. */
#if defined(__GNUC__)
__attribute__((noinline, no_sanitize_address))
#endif
static void soil_stack(uint8_t value)
{
    volatile uint64_t words[STACK_BYTES / sizeof(uint64_t)];
    for (size_t at = 0; at < sizeof words / sizeof *words; at++) words[at] = value * 0x0101010101010101u;
}

static size_t apply(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    board_t *board = qrig_entered();
    quoring_rig_t *rig = board->rig;
    if (board->log.is_foreign) return board->app.apply(context, command, size, response);
    uint64_t index = quoring_entry(board->node)->index;
    if (!agrees(&entry_at(rig, index)->command, command, size)) fail_for_lost_command(board, index);
    rig->last_command = later(rig->last_command, index);

    qrig_before_change(board);
    board->is_applying = true;
    soil_stack((uint8_t)qrig_random(rig, 256));
    size_t response_size = board->app.apply(context, command, size, response);
    board->is_applying = false;
    qrig_after_change(board);

    compare_state(board, index);
    outcome_t *first = &entry_at(rig, index)->outcomes[board->firmware];
    if (response_size > QUORING_RESPONSE_LIMIT) {
        qrig_fail(rig, "`apply` must return the size of its response, at most QUORING_RESPONSE_LIMIT.");
    } else if (!agrees(&first->response, response, response_size)) {
        qrig_fail(rig, "the responses differ at entry %lu: that of board %u is not what board %u gave. %s%s",
                  (unsigned long)index, board->id, first->board, likely_cause(board, first, index), qrig_name_strays(rig));
    }
    return response_size;
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    board_t *board = qrig_entered();
    board->has_restored = true;
    return board->app.restore(context, offset, bytes, size);
}

static void on_deadline(void *context, uint64_t time_us)
{
    board_t *board = qrig_entered();
    uint64_t before = board->config.additions.deadline(context);
    qrig_before_change(board);
    board->is_applying = true;
    board->on_deadline(context, time_us);
    board->is_applying = false;
    qrig_after_change(board);
    uint64_t after = board->config.additions.deadline(context);
    bool is_kept = after != 0 && after <= before;
    if (is_kept) qrig_fail(board->rig, "`on_deadline` must remove the deadline, or set a later one.");
}

/* The context stays that of the firmware, because its other callbacks get it, too. */
void qrig_watch_app(board_t *board)
{
    board->app = board->config.app;
    board->on_deadline = board->config.additions.on_deadline;
    board->has_restored = false;
    board->has_applied = false;
    if (board->on_deadline) board->config.additions.on_deadline = on_deadline;
    if (board->app.apply) board->config.app.apply = apply;
    if (board->app.restore) board->config.app.restore = restore;
}

/* The static variables of the firmware. All boards have them at one address, so the simulator puts
 * a board's copies in place before that board runs. */
#include "rig.h"

/* For the functions that get no simulator as an argument. */
static board_t *entered;

board_t *qrig_entered(void) { return entered; }

void quoring_rig_variable(quoring_rig_t *rig, void *address, size_t size)
{
    quoring_rig_named_variable(rig, address, size, "a variable");
}

void quoring_rig_named_variable(quoring_rig_t *rig, void *address, size_t size, const char *name)
{
    if (entered) {
        qrig_fail(rig, "name all variables before the first run, and free one simulator before you make the next.");
        return;
    }
    variable_t *variable = qrig_resize(NULL, sizeof *variable);
    *variable = (variable_t){.next = rig->variables, .address = address, .name = name};
    qrig_copy(&variable->first, address, size);
    for (int id = 0; id < MAX_STATIONS; id++) qrig_copy(&variable->copies[id], address, size);
    rig->variables = variable;
}

void qrig_enter(board_t *board)
{
    board->clock_reads = 0;
    if (entered == board) return;
    /* All are saved before any is loaded, because a variable may have been named twice. */
    for (variable_t *variable = entered ? entered->rig->variables : NULL; variable; variable = variable->next) {
        memcpy(variable->copies[entered->id].bytes, variable->address, variable->first.size);
    }
    for (variable_t *variable = board->rig->variables; variable; variable = variable->next) {
        memcpy(variable->address, variable->copies[board->id].bytes, variable->first.size);
    }
    entered = board;
}

void qrig_reset_variables(quoring_rig_t *rig)
{
    for (variable_t *variable = rig->variables; variable; variable = variable->next) {
        memcpy(variable->address, variable->first.bytes, variable->first.size);
    }
}

void qrig_free_variables(quoring_rig_t *rig)
{
    qrig_reset_variables(rig);
    while (rig->variables) {
        variable_t *variable = rig->variables;
        rig->variables = variable->next;
        for (int id = 0; id < MAX_STATIONS; id++) free(variable->copies[id].bytes);
        for (int id = 0; id < MAX_BOARDS; id++) free(variable->at_change[id].bytes);
        free(variable->notes);
        free(variable->first.bytes);
        free(variable);
    }
    if (entered && entered->rig == rig) entered = NULL;
}

bool qrig_is_named(const quoring_rig_t *rig, const void *address)
{
    for (const variable_t *variable = rig->variables; variable; variable = variable->next) {
        if ((uintptr_t)address - (uintptr_t)variable->address < variable->first.size) return true;
    }
    return false;
}

static bool share_state(const board_t *one, const board_t *other)
{
    if (one->app.state) return one->app.state == other->app.state && !qrig_is_named(one->rig, one->app.state);
    return one->app.context == other->app.context && !one->rig->variables;
}

void qrig_check_own_state(const board_t *board)
{
    EACH_BOARD(other, board->rig) {
        if (other == board || !other->node || !share_state(board, other)) continue;
        qrig_fail(board->rig, "boards %u and %u keep their states at one address. Name each static variable of your "
                  "firmware with QUORING_RIG_VARIABLE, so that each board gets its own.", other->id, board->id);
    }
}

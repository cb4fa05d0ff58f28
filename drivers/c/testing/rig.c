/* The lifecycle of the C simulator (`quoring_rig`), and its discrete-event loop. */
#include "rig.h"

#include <stdarg.h>
#include <stdio.h>

enum { HIGHEST_FOREIGN_LOAD = 90 };

quoring_rig_t *quoring_rig_new(const quoring_rig_config_t *config)
{
    quoring_rig_t *rig = memset(qrig_resize(NULL, sizeof *rig), 0, sizeof *rig);
    if (!config || config->size != sizeof *config || !config->boot) {
        qrig_fail(rig, "the simulator's configuration needs `size` and `boot`.");
        return rig;
    }
    if (config->nodes < 1 || config->nodes > MAX_BOARDS) {
        qrig_fail(rig, "the simulator needs 1 to 8 `nodes`.");
        return rig;
    }
    rig->config = *config;
    if (rig->config.foreign_load > HIGHEST_FOREIGN_LOAD) qrig_fail(rig, "`foreign_load` must be at most 90 percent.");
    if (!config->erase_us) rig->config.erase_us = 20 * MS;
    if (!config->cycle_us) rig->config.cycle_us = 10 * MS;
    if (!config->operate_us) rig->config.operate_us = 200 * MS;
    rig->random = config->seed;
    rig->stations = config->nodes;
    for (uint8_t id = 0; id < MAX_STATIONS; id++) {
        rig->boards[id].rig = rig;
        rig->boards[id].id = id;
    }
    qrig_lay_wires(rig);
    EACH_BOARD(board, rig) {
        board->chip_id = qrig_random(rig, UINT32_MAX);
        board->chip.random = board->chip_id;
    }
    return rig;
}

void quoring_rig_free(quoring_rig_t *rig)
{
    if (!rig) return;
    EACH_STATION(station, rig) {
        qrig_power_off(station);
        free(station->chip.bytes);
        free(station->chip.is_written);
    }
    qrig_free_history(rig);
    qrig_free_variables(rig);
    free(rig->oracle);
    free(rig);
}

const char *quoring_rig_run(quoring_rig_t *rig, uint64_t us, uint32_t faults)
{
    qrig_set_faults(rig, faults);
    return qrig_advance(rig, us) ? NULL : rig->failure;
}

/* Calls `operate` if that is due, and returns when it is next. */
static uint64_t run_operator(quoring_rig_t *rig)
{
    if (!rig->config.operate) return NEVER;
    if (rig->next_operation <= rig->now) {
        qrig_operate(&rig->boards[qrig_random(rig, rig->config.nodes)]);
        rig->next_operation = rig->now + 1 + 2 * (uint64_t)qrig_random(rig, rig->config.operate_us);
    }
    return rig->next_operation;
}

bool qrig_advance(quoring_rig_t *rig, uint64_t us)
{
    uint64_t begin = rig->now;
    uint64_t end = begin + earlier(us, NEVER - begin);
    while (!rig->failure[0]) {
        uint64_t next = run_operator(rig);
        EACH_STATION(station, rig) {
            if (qrig_next_turn(station) <= rig->now) qrig_take_turn(station);
        }
        next = earlier(next, qrig_run_faults(rig));
        next = earlier(next, qrig_run_links(rig));
        EACH_STATION(station, rig) next = earlier(next, qrig_next_turn(station));
        if (rig->oracle) next = earlier(next, qrig_run_oracle(rig->oracle, rig->faults || rig->now == begin));
        if (rig->now == end) break;
        rig->now = earlier(later(next, rig->now + 1), end);
    }
    return !rig->failure[0];
}

/* ---- Scenarios ------------------------------------------------------------------------------- */

static board_t *one_of(quoring_rig_t *rig, uint8_t count, uint8_t id)
{
    if (id < count) return &rig->boards[id];
    qrig_fail(rig, "the test names board %u, which the simulator does not have.", id);
    return NULL;
}

board_t *qrig_board_with(quoring_rig_t *rig, uint8_t id) { return one_of(rig, rig->config.nodes, id); }
static board_t *station_with(quoring_rig_t *rig, uint8_t id) { return one_of(rig, rig->stations, id); }

uint64_t quoring_rig_time_us(const quoring_rig_t *rig) { return rig->now; }

quoring_t *quoring_rig_node(quoring_rig_t *rig, uint8_t id)
{
    board_t *board = qrig_board_with(rig, id);
    if (!board) return NULL;
    qrig_enter(board);
    /* The caller may make a request. */
    board->next_turn = rig->now;
    return board->node;
}

void quoring_rig_power(quoring_rig_t *rig, uint8_t id, bool is_on, uint8_t firmware)
{
    board_t *board = station_with(rig, id);
    if (!board) return;
    if (firmware >= FIRMWARES) {
        qrig_fail(rig, "`firmware` must be QUORING_OLD_FIRMWARE or QUORING_NEW_FIRMWARE.");
        return;
    }
    qrig_power_off(board);
    if (!is_on) return;
    board->firmware = firmware;
    qrig_power_on(board);
}

void quoring_rig_plug(quoring_rig_t *rig, uint8_t id, bool is_in)
{
    board_t *board = station_with(rig, id);
    if (!board) return;
    board->is_unplugged = !is_in;
    board->plug_back = NEVER;
}

void quoring_rig_hang(quoring_rig_t *rig, uint8_t id, bool hangs)
{
    board_t *board = station_with(rig, id);
    if (!board) return;
    board->is_hung = hangs && board->is_on;
    board->hang_end = NEVER;
}

void quoring_rig_transceiver(quoring_rig_t *rig, uint8_t id, uint8_t error_percent)
{
    board_t *board = station_with(rig, id);
    if (!board) return;
    board->error_percent = error_percent;
    board->errors_end = NEVER;
}

void quoring_rig_receiver(quoring_rig_t *rig, uint8_t id, uint8_t error_percent)
{
    board_t *board = station_with(rig, id);
    if (!board) return;
    board->receiver_error_percent = error_percent;
    board->receiver_end = error_percent ? NEVER : 0;
}

void quoring_rig_sparks(quoring_rig_t *rig, uint64_t us)
{
    if (!rig->wires[QUORING_FIRST_LINK].can) qrig_fail(rig, "sparks need a `bit_rate` in `can`.");
    rig->sparks_end = rig->now + earlier(us, NEVER - rig->now);
}

void quoring_rig_sensor(quoring_rig_t *rig, uint8_t id, bool works)
{
    uint64_t end = works ? 0 : NEVER;
    if (id == QUORING_NO_NODE) rig->sensor_end = end;
    else if (qrig_board_with(rig, id)) rig->boards[id].sensor_end = end;
}

void quoring_rig_lag(quoring_rig_t *rig, uint64_t us)
{
    if (us && !rig->wires[QUORING_SECOND_LINK].is_gateway) qrig_fail(rig, "a lag needs `second_gateway_us`.");
    rig->lag_us = earlier(us, NEVER / 2); /* so that the time of an arrival cannot overflow */
    rig->lag_end = us ? NEVER : 0;
}

void quoring_rig_link(quoring_rig_t *rig, uint8_t link, uint8_t id, uint8_t fault)
{
    bool has_two_buses = rig->wires[0].can && rig->wires[1].can;
    if (link >= rig->links || fault > QUORING_LINK_SWAPPED || (fault == QUORING_LINK_SWAPPED && !has_two_buses)) {
        qrig_fail(rig, "the test names a link or a fault that the simulator does not have.");
        return;
    }
    if (id != QUORING_NO_NODE && !station_with(rig, id)) return;
    rig->wires[link].fault = fault;
    rig->wires[link].faulty_id = id;
    rig->wires[link].fault_end = NEVER;
}

void quoring_rig_cut_in_flash(quoring_rig_t *rig, uint8_t id, unsigned count)
{
    board_t *board = qrig_board_with(rig, id);
    if (board) board->changes_to_cut = count;
}

/* ---- Tools for all files --------------------------------------------------------------------- */

void qrig_fail(quoring_rig_t *rig, const char *format, ...)
{
    if (rig->failure[0]) return;
    int used = sprintf(rig->failure, "Seed %llu, at %lu ms: ", (unsigned long long)rig->config.seed,
                       (unsigned long)(rig->now / MS));
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(rig->failure + used, sizeof rig->failure - (size_t)used, format, arguments);
    va_end(arguments);
}

void qrig_trace(const quoring_rig_t *rig, const char *format, ...)
{
    if (!rig->trace) return;
    fprintf(rig->trace, "%8.3f  ", (double)rig->now / SECOND);
    va_list arguments;
    va_start(arguments, format);
    vfprintf(rig->trace, format, arguments);
    va_end(arguments);
    fputc('\n', rig->trace);
}

uint32_t qrig_random(quoring_rig_t *rig, uint64_t limit) { return qrig_draw(&rig->random, limit); }

uint64_t qrig_timeout(const quoring_rig_t *rig)
{
    uint32_t timeout = rig->boards[0].config.election_timeout_us;
    return timeout ? timeout : SECOND;
}

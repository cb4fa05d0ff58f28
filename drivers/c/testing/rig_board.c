/* A board: its start, its turns, and its output. */
#include "rig.h"

enum { TURN_US = 20 };

/* No frame has this key for qrig_note_output(). */
#define KEY_OF_PIN UINT64_MAX

/* `step` may make a request, so a second turn follows. It waits for about one frame on CAN, because
 * the turn for the next frame of a burst does as well, and a test then runs faster. */
enum { SECOND_TURN_US = 300 };

bool qrig_is_witness(const board_t *board)
{
    return board->config.additions.witness_code && board->config.additions.witness_id == board->id;
}

bool qrig_has_controller(const board_t *board)
{
    const quoring_rig_t *rig = board->rig;
    return rig->controller && (!rig->config.step || board->firmware == QUORING_NEW_FIRMWARE);
}

quoring_status_t qrig_status(board_t *board)
{
    quoring_status_t status = {.leader = QUORING_NO_NODE};
    board->clock_reads = 0;
    if (board->node) quoring_status(board->node, &status);
    return status;
}

void qrig_wake(board_t *station)
{
    if (!is_device(station)) station->next_turn = station->rig->now;
}

void qrig_power_off(board_t *board)
{
    qrig_abort_erase(board);
    qrig_reset_ports(board);
    free(board->memory);
    board->is_on = false;
    board->is_hung = false;
    board->hang_end = NEVER;
    board->must_restart = false;
    board->has_failed_start = false;
    board->memory = NULL;
    board->node = NULL;
    board->witness = NULL;
    board->busy_end = board->stall_end = board->control_begin = 0;
    board->are_timers_due = false;
    board->status = (quoring_status_t){0};
    board->drive_end_clock = board->next_drive_end_clock = 0;
    board->lease_end = board->next_lease_end = 0;
    board->chip.has_failed = false;
    board->chip.writes_to_cut = 0;
    board->cuts_next_erase = false;
    board->power_back = NEVER;
}

void qrig_report_stop(board_t *board, const char *trouble, const char *cause)
{
    if (!board->rig->config.goes_on_after_halt) qrig_fail(board->rig, "board %u %s: %s.", board->id, trouble, cause);
}

/* The simulated links address a board by its position, so it cannot act as a board with another
 * id. */
static void check_place(const board_t *board)
{
    const quoring_config_t *config = &board->config;
    if (config->id != board->id) {
        qrig_fail(board->rig, "`boot` has changed `id` of board %u to %u. It must not change `id`, which the "
                  "simulator sets in the place of the jumpers.", board->id, config->id);
    } else if (config->nodes <= board->id && !board->rig->config.goes_on_after_halt) {
        qrig_fail(board->rig, "board %u does not start: `boot` has set `nodes` to %u, but the simulator has %u `nodes`.",
                  board->id, config->nodes, board->rig->config.nodes);
    }
}

static int configure(board_t *board)
{
    quoring_rig_t *rig = board->rig;
    quoring_config_t *config = &board->config;
    *config = (quoring_config_t){
        .size = sizeof *config,
        .cluster = qrig_has_controller(board) ? 0 : 1,
        .nodes = rig->config.nodes,
        .id = board->id,
        .without_commissioning = true,
        .now_us = qrig_read_clock,
        .clock_context = board,
        .flash = {.page_size = 2048, .word_size = 8, .log_pages = 8, .snapshot_pages = 1, .writes_in_order = true},
    };
    rig->config.boot(rig->config.context, board->id, board->firmware, config);
    check_place(board);
    config->now_us = qrig_read_clock;
    config->clock_context = board;
    config->chip_id = &board->chip_id;
    config->chip_id_size = sizeof board->chip_id;
    config->random = 1 + qrig_random(rig, UINT32_MAX);
    /* With the default, a short test would never restore a snapshot. */
    if (!config->snapshot_after) config->snapshot_after = 32 + qrig_random(rig, 64);
    qrig_connect_flash(board);
    int result = qrig_connect_links(board);
    if (result == QUORING_OK && rig->config.configured) rig->config.configured(rig->config.context, board->id, config);
    return result;
}

static void give_memory(board_t *board)
{
    board->memory_size = (qrig_is_witness(board) ? quoring_witness_memory : quoring_memory)(&board->config);
    board->memory = qrig_resize(NULL, board->memory_size);
}

int qrig_start_node(board_t *board)
{
    const quoring_rig_config_t *test = &board->rig->config;
    int result = quoring_start(&board->node, board->memory, board->memory_size, &board->config);
    if (result != QUORING_OK) return result;
    qrig_examine_log(board);
    qrig_check_own_state(board);
    qrig_check_first_state(board);
    if (test->started) test->started(test->context, board->id, board->node);
    return QUORING_OK;
}

static int start_firmware(board_t *board)
{
    if (qrig_is_witness(board)) return quoring_witness_start(&board->witness, board->memory, board->memory_size, &board->config);
    qrig_watch_app(board);
    if (!qrig_has_controller(board)) return qrig_start_node(board);
    board->rig->controller->open(board);
    return QUORING_OK;
}

static void start_if_ready(board_t *board)
{
    const quoring_rig_config_t *test = &board->rig->config;
    bool asks = test->is_ready && !qrig_has_controller(board);
    if (asks && !test->is_ready(test->context, board->id, qrig_read_clock(board))) {
        board->next_turn = board->rig->now + test->cycle_us;
        return;
    }
    int result = configure(board);
    give_memory(board);
    if (result == QUORING_OK) result = start_firmware(board);
    if (result == QUORING_OK) return;
    qrig_report_stop(board, "does not start", quoring_text(result));
    board->has_failed_start = true;
}

void qrig_power_on(board_t *board)
{
    qrig_power_off(board);
    qrig_enter(board);
    qrig_reset_variables(board->rig);
    board->base_time = board->rig->now;
    board->base_clock = 0;
    board->next_turn = board->rig->now;
    board->is_on = true;
    board->second_turn = NEVER;
    board->starts++;
    if (is_device(board)) qrig_start_device(board);
    else start_if_ready(board);
}

void quoring_rig_restart(quoring_rig_repair_t *repair)
{
    board_t *board = qrig_entered();
    if (!board || !board->memory || board->witness) return;
    board->must_restart = true;
    board->repair = repair;
    board->log.may_be_rescued = board->node != NULL;
    board->log.before_restart = board->status;
}

static void restart(board_t *board)
{
    if (board->node) board->log.before_restart = qrig_status(board);
    if (board->repair) qrig_await_erase(board);
    int result = board->repair ? board->repair(board->memory, board->memory_size, &board->config) : QUORING_OK;
    bool has_lost_power = board->chip.has_failed;
    if (result != QUORING_OK && !has_lost_power) {
        qrig_fail(board->rig, "the repair of board %u has failed: %s.", board->id, quoring_text(result));
    }
    qrig_power_on(board);
    if (has_lost_power) qrig_cut_power(board);
}

/* ---- The output ------------------------------------------------------------------------------ */

static bool drives(const board_t *board) { return qrig_clock_at(board, board->rig->now) < board->drive_end_clock; }

uint8_t quoring_rig_holder(const quoring_rig_t *rig)
{
    for (uint8_t id = 0; id < rig->config.nodes; id++) {
        if (holds_lease(&rig->boards[id])) return id;
    }
    return QUORING_NO_NODE;
}

uint8_t quoring_rig_driver(const quoring_rig_t *rig)
{
    for (uint8_t id = 0; id < rig->config.nodes; id++) {
        if (drives(&rig->boards[id])) return id;
    }
    return QUORING_NO_NODE;
}

static void set_timers(board_t *board)
{
    quoring_rig_t *rig = board->rig;
    board->are_timers_due = false;
    board->lease_end = board->next_lease_end;
    board->drive_end_clock = board->next_drive_end_clock;
    if (!drives(board)) return;
    rig->last_drive = rig->now;
    EACH_BOARD(other, rig) {
        if (other == board || !drives(other)) continue;
        qrig_fail(rig, "boards %u and %u drive the output at once. Set `lease_drift_ppm`, and drive no longer than "
                  "quoring_drive_end() says, less the time that the output takes to go off.", other->id, board->id);
    }
}

/* A board that is ahead of simulator time extends its output once that time catches up. */
static void drive_until(board_t *board, uint64_t end_clock)
{
    board->next_lease_end = qrig_time_at(board, quoring_drive_end(board->node));
    board->next_drive_end_clock = end_clock;
    if (board->busy_end <= board->rig->now) {
        set_timers(board);
        return;
    }
    board->drive_end_clock = earlier(end_clock, board->drive_end_clock);
    board->are_timers_due = board->stall_end <= board->rig->now;
}

/* ---- Turns ----------------------------------------------------------------------------------- */

static uint64_t next_cycle(const board_t *board)
{
    if (board->must_restart) return board->busy_end;
    return later(earlier(board->next_turn, runs_node(board) ? qrig_next_arrival(board) : NEVER), board->busy_end);
}

uint64_t qrig_next_turn(const board_t *board)
{
    if (!board->is_on || board->is_hung || board->has_failed_start) return NEVER;
    return board->are_timers_due ? board->busy_end : next_cycle(board);
}

static uint64_t clock_now(const board_t *board) { return qrig_clock_at(board, qrig_board_time(board)); }

uint32_t qrig_token(const board_t *board) { return quoring_drive_token(board->node, clock_now(board)); }

bool qrig_inspect(board_t *board)
{
    if (board->chip.misuse) qrig_fail(board->rig, "the flash of board %u has had %s.", board->id, board->chip.misuse);
    if (board->chip.has_failed) {
        qrig_cut_power(board);
        return false;
    }
    /* A poll reads the clock, so without that the status is as it was. */
    if (board->clock_reads > 0) board->status = qrig_status(board);
    board->clock_reads = 0;
    if (board->witness) board->status.halt = quoring_witness_halt(board->witness);
    int halt = (int)board->status.halt;
    if (halt == QUORING_E_DIVERGED && !board->rig->config.goes_on_after_halt) {
        qrig_fail(board->rig, "board %u has halted, because its state differs. %s", board->id,
                  qrig_explain_difference(board->has_restored));
    } else if (halt) {
        qrig_report_stop(board, "has halted", quoring_text(halt));
    }
    if (!halt && board->node) qrig_check_state(board, &board->status);
    if (runs_node(board) && !board->status.is_recovering) board->is_replaced = false;
    qrig_note_lease(board);
    return !halt || board->rig->config.goes_on_after_halt;
}

void qrig_end_turn(board_t *board, uint64_t drive_end_clock, uint64_t next_clock)
{
    quoring_rig_t *rig = board->rig;
    bool is_pin_on = clock_now(board) < drive_end_clock;
    qrig_note_output(board, KEY_OF_PIN, &is_pin_on, sizeof is_pin_on);
    drive_until(board, drive_end_clock);
    if (board->stall_end > rig->now) next_clock = 0;
    board->next_turn = later(earlier(qrig_time_at(board, next_clock), board->second_turn), rig->now + TURN_US);
}

static void run_loop(board_t *board)
{
    quoring_rig_t *rig = board->rig;
    bool is_second_turn = board->next_turn == board->second_turn && qrig_next_arrival(board) > rig->now;
    uint64_t next_clock = board->witness ? quoring_witness_poll(board->witness) : quoring_poll(board->node);
    if (!qrig_inspect(board)) return;
    uint64_t end_clock = 0;
    if (board->node && rig->config.step) {
        end_clock = rig->config.step(rig->config.context, board->id, board->node, clock_now(board));
        if (!qrig_inspect(board)) return;
        board->second_turn = is_second_turn ? NEVER : rig->now + SECOND_TURN_US;
    }
    qrig_end_turn(board, end_clock, earlier(next_clock, clock_now(board) + rig->config.cycle_us));
}

static void run_firmware(board_t *board)
{
    if (board->busy_end == board->rig->now) set_timers(board);
    qrig_block(board, board->rig->config.processor_us);
    if (qrig_has_controller(board) && !board->witness) board->rig->controller->run_cycle(board);
    else run_loop(board);
}

void qrig_take_turn(board_t *board)
{
    if (board->are_timers_due) set_timers(board);
    if (next_cycle(board) > board->rig->now) return;
    qrig_enter(board);
    board->erase_polls = 0;
    if (is_device(board)) qrig_step_device(board);
    else if (!board->memory) start_if_ready(board);
    else if (board->must_restart) restart(board);
    else run_firmware(board);
}

void qrig_operate(board_t *board)
{
    quoring_rig_t *rig = board->rig;
    if (!board->node || board->is_hung) return;
    qrig_enter(board);
    rig->config.operate(rig->config.context, board->id, board->node, qrig_random(rig, UINT32_MAX));
    board->next_turn = rig->now;
    qrig_inspect(board);
}

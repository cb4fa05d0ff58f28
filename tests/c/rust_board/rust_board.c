/* Connects the Rust controller to the hardware and the checks of the simulator. src/ffi.rs has the
 * other side of each structure and function. */
#include "rust_board.h"

#include "controller_parts.h"
#include "quoring_diagnosis.h"

/* ---- What Rust exports ----------------------------------------------------------------------- */

typedef struct rust_controller rust_controller_t;

typedef struct {
    uint64_t random;
    uint32_t chip_id, page_size, word_size, pages;
    uint32_t write_us, erase_us;
    uint32_t first_id, bit_rate, data_bit_rate, health_id;
    uint32_t input_id, input_timeout_us, output_id, output_period_us;
    uint32_t election_timeout_us, heartbeat_us, lease_drift_ppm, snapshot_after;
    uint16_t snapshot_pages;
    uint8_t id, nodes, input_size, output_size;
    bool erases_in_background, is_fd, has_time;
} rust_config_t;

typedef struct {
    uint64_t last, committed, applied, snapshot;
    uint32_t term, voters, learners;
    int32_t halt;
    uint8_t role, leader;
    bool is_recovering, is_restoring, tolerates_failure;
} rust_status_t;

/* A controller as of its last cycle. The simulator also asks while a cycle has borrowed it. */
typedef struct {
    rust_status_t status;
    uint64_t next_us, drive_end_us;
    uint8_t state[RUST_STATE_BYTES];
    bool has_node;
} rust_view_t;

/* One call of `control`. Rust sets the first half, and C the second. */
typedef struct {
    uint64_t now_us;
    uint8_t state[RUST_STATE_BYTES];
    bool is_active, is_slot_busy, has_ended, has_succeeded;

    bool has_command;
    uint8_t command[RUST_COMMAND_BYTES];
    uint8_t output;
    uint64_t pin_until_us;
} rust_cycle_t;

rust_controller_t *rust_controller_new(void);
void rust_controller_free(rust_controller_t *controller);
rust_view_t rust_controller_step(rust_controller_t *controller);
bool rust_controller_hand_over(rust_controller_t *controller);
void rust_controller_diagnose(rust_controller_t *controller, quoring_diagnosis_t *diagnosis);
void rust_controller_report(rust_controller_t *controller, char text[256]);

/* ---- The boards ------------------------------------------------------------------------------ */

enum { STANDARD_IDS = 0x800, TIMED_WRITE_BYTES = 256 };

/* Its address is also the `node` of its board. */
typedef struct {
    rust_controller_t *controller; /* NULL on a C board */
    rust_view_t view;
    quoring_entry_t entry;
    rust_cycle_t *cycle;        /* during `control` */
    quoring_command_t *command; /* the slot of the product, once it was used */
    uint64_t pin_end_us, output_end_us;
    bool accepts[STANDARD_IDS];
    bool is_watchdog_fed;
} rust_board_t;

static rust_board_t rust_boards[MAX_BOARDS];
static const controller_calls_t *c_calls;
static bool (*is_rust)(const board_t *board);

static rust_board_t *entered(void) { return &rust_boards[qrig_entered()->id]; }

bool runs_rust(const board_t *board) { return rust_boards[board->id].controller != NULL; }

/* ---- The hardware ---------------------------------------------------------------------------- */

static const quoring_flash_t *flash(void) { return &qrig_entered()->config.flash; }
static quoring_can_t can(void) { return qrig_can_of(&qrig_entered()->ports[QUORING_FIRST_LINK]); }

int rust_board_read(uint32_t offset, uint8_t *bytes, size_t size) { return flash()->read(flash()->context, offset, bytes, size); }
int rust_board_write(uint32_t offset, const uint8_t *bytes, size_t size) { return flash()->write(flash()->context, offset, bytes, size); }
int rust_board_erase(uint32_t offset) { return flash()->erase(flash()->context, offset); }

void rust_board_accept(uint32_t first_id, uint8_t count)
{
    for (uint32_t id = first_id; id < first_id + count && id < STANDARD_IDS; id++) entered()->accepts[id] = true;
}

int rust_board_send(const quoring_can_frame_t *frame) { return can().send(can().context, frame); }
int rust_board_receive(quoring_can_frame_t *frame) { return can().receive(can().context, frame); }
int rust_board_bus_state(void) { return can().state(can().context); }

int rust_board_send_until(const quoring_can_frame_t *frame, uint64_t end_us)
{
    if (frame->id == qctl.outputs->id) entered()->output_end_us = end_us;
    return quoring_rig_send_until(frame, 0, end_us);
}

uint64_t rust_board_now(void) { return quoring_rig_now_us(); }
void rust_board_drive_until(uint64_t end_us) { entered()->pin_end_us = end_us; }
void rust_board_feed_watchdog(void) { entered()->is_watchdog_fed = true; }
void rust_board_reset(void) { quoring_rig_restart(NULL); }
uint8_t rust_board_buttons(void) { return qrig_entered()->buttons; }

/* ---- The product ----------------------------------------------------------------------------- */

/* The state lives in Rust. The product and the simulator see a copy where a C board has it. */
static void show_state(const uint8_t *state) { memcpy(qrig_entered()->app.state, state, RUST_STATE_BYTES); }

void rust_board_apply(uint64_t index, const uint8_t *command, uint8_t *state)
{
    const quoring_app_t *app = &qrig_entered()->config.app;
    uint8_t response[QUORING_RESPONSE_LIMIT];
    entered()->entry.index = index;
    show_state(state);
    app->apply(app->context, command, RUST_COMMAND_BYTES, response);
    memcpy(state, app->state, RUST_STATE_BYTES);
}

void rust_board_control(rust_cycle_t *cycle)
{
    board_t *board = qrig_entered();
    rust_board_t *rust = entered();
    if (board->chip.has_failed) return;
    show_state(cycle->state);
    if (rust->command) {
        rust->command->has_ended = cycle->has_ended;
        rust->command->result = cycle->has_succeeded ? QUORING_OK : QUORING_E_UNKNOWN;
    }
    board->control_begin = qrig_board_time(board);
    rust->cycle = cycle;
    board->rig->control(cycle->now_us);
    rust->cycle = NULL;
    cycle->output = qctl.outputs->data[0];
}

bool either_drives(void) { return entered()->cycle ? entered()->cycle->is_active : quoring_controller_drives(); }

void either_drive_pin(uint64_t until_us)
{
    if (entered()->cycle) entered()->cycle->pin_until_us = until_us;
    else quoring_controller_drive_pin(until_us);
}

bool either_submit(quoring_command_t *command, const void *bytes, size_t size)
{
    rust_cycle_t *cycle = entered()->cycle;
    if (!cycle) return quoring_controller_submit(command, bytes, size);
    if (size != RUST_COMMAND_BYTES) qrig_exit("a Rust board needs commands of RUST_COMMAND_BYTES.");
    if (cycle->is_slot_busy || cycle->has_command) return false;
    entered()->command = command;
    cycle->has_command = true;
    memcpy(cycle->command, bytes, size);
    return true;
}

bool either_hand_over(quoring_rig_t *rig, uint8_t id)
{
    quoring_t *node = quoring_rig_node(rig, id);
    if (runs_rust(qrig_entered())) return rust_controller_hand_over(entered()->controller);
    return quoring_forget(node, quoring_transfer(node, QUORING_NO_NODE)) == QUORING_OK;
}

/* ---- The firmware ---------------------------------------------------------------------------- */

/* `boot` has put the frames and the service into the C controller, which stays closed. */
rust_config_t rust_board_config(void)
{
    const board_t *board = qrig_entered();
    const quoring_config_t *config = &board->config;
    const quoring_rig_config_t *test = &board->rig->config;
    const quoring_input_t input = qctl.inputs ? *qctl.inputs : (quoring_input_t){0};
    if (config->app.state_size != RUST_STATE_BYTES || !qctl.outputs) qrig_exit("a Rust board cannot run this product.");
    return (rust_config_t){
        .random = config->random,
        .chip_id = board->chip_id,
        .page_size = config->flash.page_size,
        .word_size = config->flash.word_size,
        .pages = config->flash.log_pages + 2u * config->flash.snapshot_pages,
        .snapshot_pages = config->flash.snapshot_pages,
        .write_us = TIMED_WRITE_BYTES / config->flash.word_size * test->word_write_us,
        .erase_us = test->erase_us,
        .erases_in_background = test->erases_in_background,
        .first_id = can().first_id,
        .bit_rate = can().bit_rate,
        .data_bit_rate = can().data_bit_rate,
        .input_id = input.id,
        .input_size = input.size,
        .input_timeout_us = input.timeout_us,
        .health_id = qctl.health_id,
        .output_id = qctl.outputs->id,
        .output_period_us = qctl.outputs->period_us,
        .output_size = qctl.outputs->size,
        .election_timeout_us = config->election_timeout_us ? config->election_timeout_us : SECOND,
        .heartbeat_us = config->heartbeat_us,
        .lease_drift_ppm = config->lease_drift_ppm,
        .snapshot_after = config->snapshot_after,
        .id = board->id,
        .nodes = config->nodes,
        .is_fd = can().flags & QUORING_CAN_FD,
        .has_time = config->additions.time_code != NULL,
    };
}

static void open_either(board_t *board)
{
    rust_board_t *rust = entered();
    rust_controller_free(rust->controller);
    *rust = (rust_board_t){0};
    if (is_rust(board)) rust->controller = rust_controller_new();
    else c_calls->open(board);
}

/* The C controller leaves the machine id in the configuration, where the checks look for it. The
 * last page starts with the id and its inverse. */
static void read_machine_id(board_t *board)
{
    uint32_t words[2];
    memcpy(words, board->chip.bytes + qrig_chip_size(&board->chip_form) - board->chip_form.page_size, sizeof words);
    board->config.cluster = words[0] == ~words[1] ? words[0] : 0;
}

static void report_start(board_t *board)
{
    const quoring_rig_config_t *test = &board->rig->config;
    qrig_examine_log(board);
    qrig_check_first_state(board);
    if (test->started) test->started(test->context, board->id, board->node);
}

static void check_outputs(const board_t *board, const rust_board_t *rust)
{
    if (!rust->is_watchdog_fed) quoring_rig_fail("a cycle has not fed the watchdog.");
    if (board->must_restart) return;
    if (rust->output_end_us > rust->view.drive_end_us) quoring_rig_fail("an output frame outlasts the lease.");
    if (rust->pin_end_us > rust->view.drive_end_us) quoring_rig_fail("the pin outlasts the lease.");
}

static void run_rust_cycle(board_t *board)
{
    rust_board_t *rust = entered();
    board->control_begin = NEVER;
    rust->output_end_us = 0;
    rust->is_watchdog_fed = false;
    rust_view_t view = rust->view = rust_controller_step(rust->controller);
    show_state(view.state);
    read_machine_id(board);

    bool has_started = view.has_node && !board->node;
    board->node = view.has_node ? (quoring_t *)rust : NULL;
    if (has_started) report_start(board);
    if (!qrig_inspect(board)) return;
    check_outputs(board, rust);
    qrig_end_turn(board, later(rust->pin_end_us, view.drive_end_us), view.next_us);
}

static void run_either_cycle(board_t *board) { (runs_rust(board) ? run_rust_cycle : c_calls->run_cycle)(board); }

/* A Rust board has one receive queue for the frames of the cluster and those of its filters. */
static void hear_either(const quoring_can_frame_t *frame, uint8_t flags)
{
    board_t *board = qrig_entered();
    if (!runs_rust(board)) {
        c_calls->hear[QUORING_FIRST_LINK](frame, flags);
    } else if (!(flags & QUORING_CAN_EXTENDED) && entered()->accepts[frame->id]) {
        qrig_push(&board->ports[QUORING_FIRST_LINK].inbox, board->rig->now, frame->id, frame->data, frame->size);
    }
}

static void explain_either(char *text, size_t size)
{
    char report[256];
    if (runs_rust(qrig_entered())) rust_controller_report(entered()->controller, report);
    else c_calls->waits_for(report, sizeof report);
    snprintf(text, size, "%s", report);
}

void allow_rust_boards(quoring_rig_t *rig, bool (*chooser)(const board_t *board))
{
    static const controller_calls_t calls = {open_either, run_either_cycle, {hear_either, NULL}, explain_either};
    c_calls = rig->controller;
    rig->controller = &calls;
    is_rust = chooser;
}

/* ---- What the simulator asks a node ---------------------------------------------------------- */

static rust_board_t *rust_board_of(const quoring_t *node)
{
    return (uintptr_t)node - (uintptr_t)rust_boards < sizeof rust_boards ? (rust_board_t *)node : NULL;
}

int __real_quoring_status(quoring_t *node, quoring_status_t *status);
int __wrap_quoring_status(quoring_t *node, quoring_status_t *status)
{
    if (!rust_board_of(node)) return __real_quoring_status(node, status);
    const rust_status_t *rust = &rust_board_of(node)->view.status;
    *status = (quoring_status_t){
        .last = rust->last,
        .committed = rust->committed,
        .applied = rust->applied,
        .snapshot = rust->snapshot,
        .term = rust->term,
        .voters = rust->voters,
        .learners = rust->learners,
        .halt = rust->halt,
        .role = rust->role,
        .leader = rust->leader,
        .is_recovering = rust->is_recovering,
        .is_restoring = rust->is_restoring,
        .tolerates_failure = rust->tolerates_failure,
    };
    return QUORING_OK;
}

const quoring_entry_t *__real_quoring_entry(const quoring_t *node);
const quoring_entry_t *__wrap_quoring_entry(const quoring_t *node)
{
    return rust_board_of(node) ? &rust_board_of(node)->entry : __real_quoring_entry(node);
}

uint64_t __real_quoring_drive_end(const quoring_t *node);
uint64_t __wrap_quoring_drive_end(const quoring_t *node)
{
    return rust_board_of(node) ? rust_board_of(node)->view.drive_end_us : __real_quoring_drive_end(node);
}

uint32_t __real_quoring_drive_token(const quoring_t *node, uint64_t now_us);
uint32_t __wrap_quoring_drive_token(const quoring_t *node, uint64_t now_us)
{
    const rust_board_t *rust = rust_board_of(node);
    if (!rust) return __real_quoring_drive_token(node, now_us);
    return now_us < rust->view.drive_end_us ? rust->view.status.term : 0;
}

bool __real_quoring_may_drive(const quoring_t *node, uint64_t now_us);
bool __wrap_quoring_may_drive(const quoring_t *node, uint64_t now_us)
{
    return rust_board_of(node) ? now_us < rust_board_of(node)->view.drive_end_us : __real_quoring_may_drive(node, now_us);
}

int __real_quoring_diagnose(quoring_t *node, quoring_diagnosis_t *diagnosis);
int __wrap_quoring_diagnose(quoring_t *node, quoring_diagnosis_t *diagnosis)
{
    if (!rust_board_of(node)) return __real_quoring_diagnose(node, diagnosis);
    rust_controller_diagnose(rust_board_of(node)->controller, diagnosis);
    return QUORING_OK;
}

/* Connects the Rust controller to the hardware and the checks of the simulator. src/ffi.rs has the
 * other side of each structure and function. */
#include "rust_board.h"

#include "controller_parts.h"
#include "quoring_diagnosis.h"
#include "rig.h"

/* ---- What Rust exports ----------------------------------------------------------------------- */

typedef struct rust_controller rust_controller_t;
typedef struct rust_witness rust_witness_t;

typedef struct {
    uint32_t first_id, bit_rate, data_bit_rate; /* `bit_rate` is 0 if the bus does not exist */
    bool is_fd;
} rust_bus_t;

/* An input with its timeout, or an output with its period. */
typedef struct {
    uint32_t id, time_us;
    uint8_t size, bus; /* `size` is 0 if the frame does not exist */
} rust_frame_t;

typedef struct {
    uint64_t random;
    uint32_t chip_id, page_size, word_size, pages;
    uint32_t write_us, erase_us;
    rust_bus_t buses[MAX_LINKS];
    rust_frame_t input, output, command;
    uint32_t health_id, fixed_machine_id; /* the latter is 0 without a witness */
    uint32_t election_timeout_us, heartbeat_us, lease_drift_ppm, snapshot_after;
    uint16_t snapshot_pages;
    uint8_t key[16];
    uint8_t id, nodes;
    bool overwrites, erases_in_background, has_key, has_time;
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
    uint8_t input[8];
    bool is_active, is_slot_busy, has_ended, has_succeeded;

    bool is_unfit, has_command;
    uint8_t command[RUST_COMMAND_BYTES];
    uint8_t output[8];
    uint64_t pin_until_us;
} rust_cycle_t;

rust_controller_t *rust_controller_new(void);
void rust_controller_free(rust_controller_t *controller);
rust_view_t rust_controller_step(rust_controller_t *controller);
void rust_controller_prefer_leader(rust_controller_t *controller, uint8_t id);
bool rust_controller_hand_over(rust_controller_t *controller);
bool rust_controller_is_handing_over(rust_controller_t *controller);
bool rust_controller_forget_handover(rust_controller_t *controller);
bool rust_controller_take_event(rust_controller_t *controller, char text[256]);
void rust_controller_diagnose(rust_controller_t *controller, quoring_diagnosis_t *diagnosis);
void rust_controller_report(rust_controller_t *controller, char text[256]);

rust_witness_t *rust_witness_new(void);
void rust_witness_free(rust_witness_t *witness);
uint64_t rust_witness_step(rust_witness_t *witness);
bool rust_witness_runs(const rust_witness_t *witness);

/* ---- The boards ------------------------------------------------------------------------------ */

enum { STANDARD_IDS = 0x800, TIMED_WRITE_BYTES = 256 };

/* Its address is also the `node` or the `witness` of its board. */
typedef struct {
    rust_controller_t *controller; /* on a C board, this and the next are NULL */
    rust_witness_t *witness;
    rust_view_t view;
    quoring_entry_t entry;
    rust_cycle_t *cycle;        /* during `control` */
    quoring_command_t *command; /* the slot of the product, once it was used */
    uint64_t pin_end_us, output_end_us;
    bool accepts[MAX_LINKS][STANDARD_IDS];
    bool is_watchdog_fed;
} rust_board_t;

static rust_board_t rust_boards[MAX_BOARDS];
static const controller_calls_t *c_calls;
static void (*hear_c_in_stall)(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags);
static bool (*is_rust)(uint8_t id);
static uint8_t command_size;

static rust_board_t *entered(void) { return &rust_boards[qrig_entered()->id]; }

bool runs_rust(uint8_t id) { return rust_boards[id].controller || rust_boards[id].witness; }

/* ---- The hardware ---------------------------------------------------------------------------- */

static const quoring_flash_t *flash(void) { return &qrig_entered()->config.flash; }
static quoring_can_t can(uint8_t bus) { return qrig_can_of(&qrig_entered()->ports[bus]); }

int rust_board_read(uint32_t offset, uint8_t *bytes, size_t size) { return flash()->read(flash()->context, offset, bytes, size); }
int rust_board_write(uint32_t offset, const uint8_t *bytes, size_t size) { return flash()->write(flash()->context, offset, bytes, size); }
int rust_board_erase(uint32_t offset) { return flash()->erase ? flash()->erase(flash()->context, offset) : QUORING_OK; }

void rust_board_accept(uint8_t bus, uint32_t first_id, uint8_t count)
{
    for (uint32_t id = first_id; id < first_id + count && id < STANDARD_IDS; id++) entered()->accepts[bus][id] = true;
}

int rust_board_send(uint8_t bus, const quoring_can_frame_t *frame) { return can(bus).send(can(bus).context, frame); }
int rust_board_receive(uint8_t bus, quoring_can_frame_t *frame) { return can(bus).receive(can(bus).context, frame); }
int rust_board_bus_state(uint8_t bus) { return can(bus).state(can(bus).context); }

int rust_board_send_until(uint8_t bus, const quoring_can_frame_t *frame, uint64_t end_us)
{
    if (qctl.outputs && frame->id == qctl.outputs->id) entered()->output_end_us = end_us;
    return quoring_rig_send_on(bus, frame, 0, end_us);
}

uint64_t rust_board_now(void) { return quoring_rig_now_us(); }
void rust_board_drive_until(uint64_t end_us) { entered()->pin_end_us = end_us; }
void rust_board_feed_watchdog(void) { entered()->is_watchdog_fed = true; }
void rust_board_reset(void) { quoring_rig_restart(NULL); }
uint8_t rust_board_buttons(void) { return qrig_entered()->buttons; }

/* ---- The product ----------------------------------------------------------------------------- */

size_t rust_board_state_size(void) { return qrig_entered()->config.app.state_size; }
size_t rust_board_command_size(void) { return command_size; }

/* The state lives in Rust. The product and the simulator see a copy where a C board has it. */
static void show_state(const uint8_t *state) { memcpy(qrig_entered()->app.state, state, rust_board_state_size()); }

void rust_board_apply(uint64_t index, const uint8_t *command, uint8_t *state)
{
    const quoring_app_t *app = &qrig_entered()->config.app;
    uint8_t response[QUORING_RESPONSE_LIMIT];
    entered()->entry.index = index;
    show_state(state);
    app->apply(app->context, command, command_size, response);
    memcpy(state, app->state, app->state_size);
}

void rust_board_control(rust_cycle_t *cycle)
{
    board_t *board = qrig_entered();
    rust_board_t *rust = entered();
    if (board->chip.has_failed) return;
    show_state(cycle->state);
    if (qctl.inputs) memcpy(qctl.inputs->data, cycle->input, sizeof cycle->input);
    if (rust->command) {
        rust->command->has_ended = cycle->has_ended;
        rust->command->result = cycle->has_succeeded ? QUORING_OK : QUORING_E_UNKNOWN;
    }
    board->control_begin = qrig_board_time(board);
    rust->cycle = cycle;
    board->rig->control(cycle->now_us);
    rust->cycle = NULL;
    if (quoring_rig_faults(board->rig, board->id) & QUORING_FAULT_SENSOR) cycle->is_unfit = true;
    if (qctl.outputs) memcpy(cycle->output, qctl.outputs->data, sizeof cycle->output);
}

bool either_drives(void) { return entered()->cycle ? entered()->cycle->is_active : quoring_controller_drives(); }

void either_unfit(void)
{
    if (entered()->cycle) entered()->cycle->is_unfit = true;
    else quoring_controller_unfit();
}

void either_drive_pin(uint64_t until_us)
{
    if (entered()->cycle) entered()->cycle->pin_until_us = until_us;
    else quoring_controller_drive_pin(until_us);
}

bool either_submit(quoring_command_t *command, const void *bytes, size_t size)
{
    rust_cycle_t *cycle = entered()->cycle;
    if (!cycle) return quoring_controller_submit(command, bytes, size);
    if (size != command_size) qrig_exit("a Rust board needs commands of one size.");
    if (cycle->is_slot_busy || cycle->has_command) return false;
    entered()->command = command;
    cycle->has_command = true;
    memcpy(cycle->command, bytes, size);
    return true;
}

/* ---- The firmware ---------------------------------------------------------------------------- */

static bool has_witness(const board_t *board) { return board->config.additions.witness_code != NULL; }

static rust_bus_t bus_of(const board_t *board, uint8_t link)
{
    if (link >= board->rig->links) return (rust_bus_t){0};
    const quoring_can_t *bus = board->rig->wires[link].can;
    if (!bus) qrig_exit("a Rust board has only CAN links.");
    return (rust_bus_t){bus->first_id, bus->bit_rate, bus->data_bit_rate, bus->flags & QUORING_CAN_FD};
}

/* `boot` has put the frames and the service into the C controller, which stays closed. */
rust_config_t rust_board_config(void)
{
    const board_t *board = qrig_entered();
    const quoring_config_t *config = &board->config;
    const quoring_rig_config_t *test = &board->rig->config;
    const quoring_input_t input = qctl.inputs ? *qctl.inputs : (quoring_input_t){0};
    const quoring_output_t output = qctl.outputs ? *qctl.outputs : (quoring_output_t){0};
    const quoring_command_input_t command = qctl_queue.inputs ? *qctl_queue.inputs : (quoring_command_input_t){0};
    if (config->app.state_size > RUST_STATE_BYTES || !qctl.health_id) qrig_exit("a Rust board cannot run this product.");
    rust_config_t rust = {
        .random = config->random,
        .chip_id = board->chip_id,
        .page_size = config->flash.page_size,
        .word_size = config->flash.word_size,
        .pages = config->flash.log_pages + 2u * config->flash.snapshot_pages,
        .snapshot_pages = config->flash.snapshot_pages,
        .overwrites = config->flash.overwrites,
        .write_us = TIMED_WRITE_BYTES / config->flash.word_size * test->word_write_us,
        .erase_us = test->erase_us,
        .erases_in_background = test->erases_in_background,
        .buses = {bus_of(board, QUORING_FIRST_LINK), bus_of(board, QUORING_SECOND_LINK)},
        .input = {input.id, input.timeout_us, input.size, input.bus},
        .output = {output.id, output.period_us, output.size, output.bus},
        .command = {command.id, 0, command.size, command.bus},
        .health_id = qctl.health_id,
        .fixed_machine_id = has_witness(board) ? config->cluster : 0,
        .election_timeout_us = config->election_timeout_us ? config->election_timeout_us : SECOND,
        .heartbeat_us = config->heartbeat_us,
        .lease_drift_ppm = config->lease_drift_ppm,
        .snapshot_after = config->snapshot_after,
        .id = board->id,
        .nodes = config->nodes,
        .has_key = config->key != NULL,
        .has_time = config->additions.time_code != NULL,
    };
    if (config->key) memcpy(rust.key, config->key, sizeof rust.key);
    return rust;
}

/* Ends the last firmware of a board. Returns whether the next one is in Rust. */
static bool choose_language(const board_t *board)
{
    rust_controller_free(entered()->controller);
    rust_witness_free(entered()->witness);
    *entered() = (rust_board_t){0};
    return is_rust(board->id);
}

static void open_either(board_t *board)
{
    if (choose_language(board)) entered()->controller = rust_controller_new();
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

/* The simulator stamps each frame with the sender's fencing token and lease, but during a cycle it
 * sees those of the last one. So this stamps the frames of the cycle again. */
static void stamp_new_frames(board_t *board, const unsigned old_frames[MAX_LINKS])
{
    for (uint8_t bus = 0; bus < MAX_LINKS; bus++) {
        qrig_queue_t *mailboxes = &board->ports[bus].mailboxes;
        for (qrig_frame_t *frame = mailboxes->frames + old_frames[bus]; frame < mailboxes->frames + mailboxes->count; frame++) {
            if (!frame->withdrawal) continue;
            frame->token = board->node ? quoring_drive_token(board->node, qrig_clock_at(board, frame->time)) : 0;
            frame->lease_end = 0;
        }
    }
}

/* As on a C board, an output frame counts as driving unless all its data is 0. */
static uint64_t end_of_output(const rust_board_t *rust)
{
    bool has_data = qctl.outputs && qctl_has_data(qctl.outputs, qctl.outputs->size);
    return later(rust->pin_end_us, has_data ? rust->view.drive_end_us : 0);
}

static void trace_events(const board_t *board)
{
    char text[256];
    while (rust_controller_take_event(entered()->controller, text)) qrig_trace(board->rig, "board %u in Rust: %s", board->id, text);
}

static void run_rust_cycle(board_t *board)
{
    rust_board_t *rust = entered();
    const unsigned old_frames[] = {board->ports[0].mailboxes.count, board->ports[1].mailboxes.count};
    board->control_begin = NEVER;
    rust->output_end_us = 0;
    rust->is_watchdog_fed = false;
    rust_view_t view = rust->view = rust_controller_step(rust->controller);
    show_state(view.state);
    if (!has_witness(board)) read_machine_id(board);
    if (board->rig->trace) trace_events(board);

    bool has_started = view.has_node && !board->node;
    board->node = view.has_node ? (quoring_t *)rust : NULL;
    if (has_started) report_start(board);
    stamp_new_frames(board, old_frames);
    if (!qrig_inspect(board)) return;
    check_outputs(board, rust);
    qrig_end_turn(board, end_of_output(rust), view.next_us);
}

static void run_either_cycle(board_t *board) { (runs_rust(board->id) ? run_rust_cycle : c_calls->run_cycle)(board); }

/* On each bus, a Rust board has one receive queue for the frames of the cluster and those of its
 * filters. The simulator has already dropped the frames that a C board would miss in a stall. */
static void hear_either(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    board_t *board = qrig_entered();
    if (!runs_rust(board->id)) {
        c_calls->hear[bus](frame, flags);
    } else if (!(flags & QUORING_CAN_EXTENDED) && entered()->accepts[bus][frame->id]) {
        qrig_push(&board->ports[bus].inbox, board->rig->now, frame->id, frame->data, frame->size);
    }
}

static void hear_on_first(const quoring_can_frame_t *frame, uint8_t flags) { hear_either(QUORING_FIRST_LINK, frame, flags); }
static void hear_on_second(const quoring_can_frame_t *frame, uint8_t flags) { hear_either(QUORING_SECOND_LINK, frame, flags); }

/* A Rust board keeps the frames of its command input, as in a FIFO without a limit. */
static void hear_either_in_stall(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    if (!runs_rust(qrig_entered()->id)) hear_c_in_stall(bus, frame, flags);
    else if (qctl_queue.inputs && qctl_queue.inputs->id == frame->id) hear_either(bus, frame, flags);
}

static void explain_either(char *text, size_t size)
{
    char report[256];
    if (runs_rust(qrig_entered()->id)) rust_controller_report(entered()->controller, report);
    else c_calls->waits_for(report, sizeof report);
    snprintf(text, size, "%s", report);
}

void allow_rust_boards(quoring_rig_t *rig, bool (*chooser)(uint8_t id), uint8_t size_of_commands)
{
    static const controller_calls_t calls = {open_either, run_either_cycle, {hear_on_first, hear_on_second}, explain_either};
    c_calls = rig->controller;
    rig->controller = &calls;
    hear_c_in_stall = rig->hear_in_stall;
    if (hear_c_in_stall) rig->hear_in_stall = hear_either_in_stall;
    is_rust = chooser;
    command_size = size_of_commands;
}

/* ---- The witness ----------------------------------------------------------------------------- */

int __real_quoring_witness_start(quoring_witness_t **witness, void *memory, size_t size, const quoring_config_t *config);
int __wrap_quoring_witness_start(quoring_witness_t **witness, void *memory, size_t size, const quoring_config_t *config)
{
    if (!choose_language(qrig_entered())) return __real_quoring_witness_start(witness, memory, size, config);
    entered()->witness = rust_witness_new();
    if (!rust_witness_runs(entered()->witness)) return QUORING_E_FLASH;
    *witness = (quoring_witness_t *)entered();
    return QUORING_OK;
}

uint64_t __real_quoring_witness_poll(quoring_witness_t *witness);
uint64_t __wrap_quoring_witness_poll(quoring_witness_t *witness)
{
    rust_board_t *rust = entered();
    if (!rust->witness) return __real_quoring_witness_poll(witness);
    rust->is_watchdog_fed = false;
    uint64_t next_us = rust_witness_step(rust->witness);
    check_outputs(qrig_entered(), rust);
    return next_us;
}

int __real_quoring_witness_halt(const quoring_witness_t *witness);
int __wrap_quoring_witness_halt(const quoring_witness_t *witness)
{
    if (!entered()->witness) return __real_quoring_witness_halt(witness);
    return rust_witness_runs(entered()->witness) ? 0 : QUORING_E_HALTED;
}

/* ---- What the simulator and the tests ask a node --------------------------------------------- */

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

int __real_quoring_waits_for(quoring_t *node, char *text, size_t size);
int __wrap_quoring_waits_for(quoring_t *node, char *text, size_t size)
{
    if (!rust_board_of(node)) return __real_quoring_waits_for(node, text, size);
    /* Unlike `waits_for` in Rust, this includes the faults of a bus. */
    quoring_diagnosis_t diagnosis = {0};
    rust_controller_diagnose(rust_board_of(node)->controller, &diagnosis);
    return quoring_trouble_text(diagnosis.present.cause, diagnosis.present.nodes, text, size);
}

int __real_quoring_prefer_leader(quoring_t *node, uint8_t id);
int __wrap_quoring_prefer_leader(quoring_t *node, uint8_t id)
{
    if (!rust_board_of(node)) return __real_quoring_prefer_leader(node, id);
    rust_controller_prefer_leader(rust_board_of(node)->controller, id);
    return QUORING_OK;
}

/* The only request that a test can make of a Rust node is a handover to any board. */
enum { HANDOVER = 1 };

quoring_request_t __real_quoring_transfer(quoring_t *node, uint8_t to);
quoring_request_t __wrap_quoring_transfer(quoring_t *node, uint8_t to)
{
    if (!rust_board_of(node)) return __real_quoring_transfer(node, to);
    return rust_controller_hand_over(rust_board_of(node)->controller) ? HANDOVER : QUORING_E_UNKNOWN;
}

int __real_quoring_result(quoring_t *node, quoring_request_t request, void *response, size_t *size);
int __wrap_quoring_result(quoring_t *node, quoring_request_t request, void *response, size_t *size)
{
    if (!rust_board_of(node)) return __real_quoring_result(node, request, response, size);
    return rust_controller_is_handing_over(rust_board_of(node)->controller) ? QUORING_BUSY : QUORING_E_UNKNOWN;
}

int __real_quoring_forget(quoring_t *node, quoring_request_t request);
int __wrap_quoring_forget(quoring_t *node, quoring_request_t request)
{
    if (!rust_board_of(node)) return __real_quoring_forget(node, request);
    return rust_controller_forget_handover(rust_board_of(node)->controller) ? QUORING_OK : QUORING_E_UNKNOWN;
}

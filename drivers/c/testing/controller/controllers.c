/* The boards that run the controller. No other file of the C simulator (`quoring_rig`) refers to
 * it, so a test of firmware with a loop of its own needs nothing of this folder. */
#include "../rig.h"
#include "quoring_controller.h"

enum { HOLD_US = 4 * SECOND, RELEASE_US = SECOND / 2 };

/* The port's FIFO for commands. It keeps as many frames as that of an STM32G0 or G4. */
enum { KEPT_COMMANDS = 2, FILTERS = 35 };

typedef struct {
    void (*on_overrun)(void);
    uint64_t interrupt_time;
    unsigned filter_count, count;
    struct {
        uint32_t id, mask;
        uint8_t bus, flags;
    } filters[FILTERS];
    struct {
        quoring_can_frame_t frame;
        uint8_t bus, flags;
    } kept[KEPT_COMMANDS];
} command_fifo_t;

/* The pins that a product may add. */
enum { ADDED_PINS = 7 };

/* What main.c has on a chip. The simulator gives each board its own copy. */
static struct {
    quoring_board_t board;
    struct {
        uint64_t end_us, load_end_us;
    } pins[1 + ADDED_PINS];
    command_fifo_t fifo;
    quoring_flash_timing_t flash_timing;
} firmware;

#define EACH(type, item, list, next) for (type *item = qctl.binding.tables.list; item; item = item->next)
#define EACH_PIN(pin) EACH(quoring_pin_t, pin, pins, own.next)
#define EACH_OUTPUT(output) EACH(const quoring_output_t, output, outputs, own.slot.next)

/* ---- Received frames ------------------------------------------------------------------------- */

/* The functions of the port are weak, for a test that also opens a controller by itself. */
__attribute__((weak)) int quoring_port_command_filter(uint8_t bus, uint32_t id, uint32_t mask, uint8_t flags, void (*on_overrun)(void))
{
    command_fifo_t *fifo = &firmware.fifo;
    if (!qrig_entered()) return QUORING_OK;
    if (fifo->filter_count == FILTERS) return QUORING_E_TOO_LARGE;
    fifo->filters[fifo->filter_count].id = id;
    fifo->filters[fifo->filter_count].mask = mask;
    fifo->filters[fifo->filter_count].bus = bus;
    fifo->filters[fifo->filter_count++].flags = flags;
    fifo->on_overrun = on_overrun;
    return QUORING_OK;
}

static bool passes_filter(uint8_t bus, uint32_t id, uint8_t flags)
{
    const command_fifo_t *fifo = &firmware.fifo;
    for (unsigned at = 0; at < fifo->filter_count; at++) {
        bool is_same_kind = fifo->filters[at].bus == bus && fifo->filters[at].flags == (flags & QUORING_CAN_EXTENDED);
        if (is_same_kind && !((fifo->filters[at].id ^ id) & fifo->filters[at].mask)) return true;
    }
    return false;
}

static void empty_fifo(void)
{
    command_fifo_t *fifo = &firmware.fifo;
    for (unsigned at = 0; at < fifo->count; at++) {
        (fifo->kept[at].bus ? quoring_controller_hear_second : quoring_controller_hear)(&fifo->kept[at].frame, fifo->kept[at].flags);
    }
    fifo->count = 0;
}

static void hear_on_first(const quoring_can_frame_t *frame, uint8_t flags)
{
    empty_fifo();
    quoring_controller_hear(frame, flags);
}

static void hear_on_second(const quoring_can_frame_t *frame, uint8_t flags)
{
    empty_fifo();
    quoring_controller_hear_second(frame, flags);
}

/* A stall can consist of several erases, between which the interrupt runs. */
static void hear_in_stall(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    const board_t *board = qrig_entered();
    command_fifo_t *fifo = &firmware.fifo;
    if (!passes_filter(bus, frame->id, flags)) return;
    uint64_t now = board->rig->now;
    if (now >= fifo->interrupt_time) empty_fifo();
    fifo->interrupt_time = now + 1 + (board->stall_end - now - 1) % (board->rig->config.erase_us | 1);
    if (fifo->count == KEPT_COMMANDS) {
        memmove(fifo->kept, fifo->kept + 1, --fifo->count * sizeof *fifo->kept);
        fifo->on_overrun();
    }
    fifo->kept[fifo->count].frame = *frame;
    fifo->kept[fifo->count].bus = bus;
    fifo->kept[fifo->count++].flags = flags;
}

/* ---- What the controller gets ---------------------------------------------------------------- */

static int send_on_first(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return quoring_rig_send_on(QUORING_FIRST_LINK, frame, flags, end_us);
}

static int send_on_second(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return quoring_rig_send_on(QUORING_SECOND_LINK, frame, flags, end_us);
}

__attribute__((weak)) const volatile uint32_t *quoring_port_withdrawals(int (*send_until)(const quoring_can_frame_t *, uint8_t, uint64_t))
{
    if (send_until != send_on_first && send_until != send_on_second) return NULL;
    return &qrig_entered()->ports[send_until == send_on_second].withdrawals;
}

__attribute__((weak)) const quoring_flash_timing_t *quoring_port_flash_timing(void)
{
    const board_t *board = qrig_entered();
    if (!board) return NULL;
    const quoring_rig_config_t *test = &board->rig->config;
    uint32_t words = board->config.flash.word_size ? 256 / board->config.flash.word_size : 0;
    uint32_t erase_us = board->config.flash.overwrites ? 0 : test->erase_us;
    firmware.flash_timing = (quoring_flash_timing_t){words * test->word_write_us, erase_us, test->erases_in_background};
    return &firmware.flash_timing;
}

/* The added pins are numbered from 1. Returns 0 for any other. */
static unsigned number_of(const quoring_pin_t *wanted)
{
    unsigned number = 1;
    EACH_PIN(pin) {
        if (pin == wanted) return number;
        number++;
    }
    return 0;
}

static uint64_t clock_of(const board_t *board) { return qrig_clock_at(board, qrig_board_time(board)); }

/* The load follows the pin after its release time. */
static void set_pin(uint8_t number, uint64_t end_us)
{
    uint32_t release_us = 0;
    EACH_PIN(pin) {
        if (number_of(pin) == number) release_us = pin->release_us;
    }
    uint64_t now_us = clock_of(qrig_entered());
    if (release_us <= QUORING_INSTANT_RELEASE) firmware.pins[number].load_end_us = end_us;
    else if (now_us < later(end_us, firmware.pins[number].end_us)) firmware.pins[number].load_end_us = later(now_us, end_us) + release_us;
    firmware.pins[number].end_us = end_us;
}

/* The callback of a pin has no context. */
#define DRIVE(number) static void drive_##number(uint64_t end_us) { set_pin(number, end_us); }
DRIVE(0) DRIVE(1) DRIVE(2) DRIVE(3) DRIVE(4) DRIVE(5) DRIVE(6) DRIVE(7)

static void install_pins(quoring_rig_t *rig)
{
    static void (*const drives[ADDED_PINS])(uint64_t) = {drive_1, drive_2, drive_3, drive_4, drive_5, drive_6, drive_7};
    EACH_PIN(pin) {
        if (number_of(pin) > ADDED_PINS) qrig_exit("the simulator supports at most 7 added pins.");
        if (!qrig_is_named(rig, pin)) qrig_exit("all boards share a pin. Name it with QUORING_RIG_VARIABLE.");
        pin->drive_until = drives[number_of(pin) - 1];
    }
}

static bool is_begin_pressed(void) { return qrig_entered()->buttons & QUORING_BEGIN; }
static bool is_erase_pressed(void) { return qrig_entered()->buttons & QUORING_ERASE; }
static void reset(void) { quoring_rig_restart(NULL); }

/* The controller passes the memory and the configuration of the board. */
static int start(quoring_t **node, void *memory, size_t size, const quoring_config_t *config)
{
    (void)memory, (void)size, (void)config;
    int result = qrig_start_node(qrig_entered());
    *node = qrig_entered()->node;
    return result;
}

static void control(uint64_t now_us)
{
    board_t *board = qrig_entered();
    if (board->chip.has_failed) return;
    board->control_begin = qrig_board_time(board);
    board->rig->control(now_us);
    if (quoring_rig_faults(board->rig, board->id) & QUORING_FAULT_SENSOR) quoring_controller_unfit();
}

/* ---- Mistakes -------------------------------------------------------------------------------- */

static void require_name(quoring_rig_t *rig, const void *variable, const char *kind)
{
    if (qrig_is_named(rig, variable)) return;
    qrig_fail(rig, "all boards share %s. Make it a static variable, and name it with QUORING_RIG_VARIABLE.", kind);
}

static void check_names(quoring_rig_t *rig)
{
    EACH(const quoring_input_t, input, inputs, own.slot.next) {
        require_name(rig, input, "an input");
        if (input->own.slot.match) require_name(rig, input->own.slot.match, "a match");
    }
    EACH(const quoring_command_input_t, input, command_inputs, own.next) require_name(rig, input, "a command input");
    EACH_OUTPUT(output) require_name(rig, output, "an output");
    EACH(const quoring_timer_t, timer, timers, own.next) require_name(rig, timer, "a timer");
}

/* A product can work with such a mistake, so the run continues. A process prints each kind once. */
static void print_mistake(const board_t *board)
{
    static uint32_t printed;
    uint8_t kind = quoring_controller_warning().kind;
    bool is_mistake = kind && kind != QUORING_WARNING_DROPPED_COMMAND && kind != QUORING_WARNING_SILENT_DEVICE;
    if (!is_mistake || printed >> kind & 1) return;
    printed |= 1u << kind;
    char text[256];
    quoring_binding_warning_text(&qctl.binding, text, sizeof text);
    fprintf(stderr, "warning: board %u: %s.\n", board->id, text);
}

static void check_cycle(board_t *board)
{
    EACH(const quoring_command_t, command, commands, own.next) require_name(board->rig, command, "a command");
    print_mistake(board);
    if (qctl.uses_pin && !firmware.board.drive_until) qrig_fail(board->rig, "a pin needs `lease_drift_ppm`.");
    if (quoring_controller_reason().kind == QUORING_REASON_OVERSIZED_COMMAND) {
        qrig_fail(board->rig, "board %u: %s.", board->id, quoring_text(QUORING_E_TOO_LARGE));
    }
    if (!quoring_controller_reason().error || board->node || board->must_restart) return;
    char cause[256];
    quoring_controller_waits_for(cause, sizeof cause);
    qrig_report_stop(board, "does not start", cause);
}

/* ---- The firmware ---------------------------------------------------------------------------- */

/* The first cycle reports a wrong setting. */
static void open_controller(board_t *board)
{
    const wire_t *wires = board->rig->wires;
    firmware.board = (quoring_board_t){
        .memory = board->memory,
        .memory_size = board->memory_size,
        .send_until = {wires[0].can ? send_on_first : NULL, wires[1].can && qrig_has_second_link(board) ? send_on_second : NULL},
        .drive_until = board->config.lease_drift_ppm ? drive_0 : NULL,
        .release_us = QUORING_INSTANT_RELEASE,
        .is_begin_pressed = is_begin_pressed,
        .is_erase_pressed = is_erase_pressed,
        .reset = reset,
    };
    check_names(board->rig);
    install_pins(board->rig);
    if (qctl.binding.program.board) qrig_fail(board->rig, "`boot` must not call quoring_controller_open(), because the simulator does.");
    quoring_controller_open_with(start, &firmware.board, &board->config, control);
}

static bool has_active_output(void)
{
    EACH_OUTPUT(output) {
        for (uint8_t at = 0; at < output->size; at++) {
            if (output->data[at]) return true;
        }
    }
    return false;
}

static void trace_reason(board_t *board, quoring_reason_t before)
{
    if (!board->rig->trace || (quoring_controller_reason().kind == before.kind && quoring_controller_reason().id == before.id)) return;
    char cause[256] = "it is fit";
    if (quoring_controller_reason().kind) quoring_controller_waits_for(cause, sizeof cause);
    qrig_trace(board->rig, "board %u says: %s", board->id, cause);
}

static void run_cycle(board_t *board)
{
    quoring_reason_t before = quoring_controller_reason();
    board->control_begin = NEVER;
    empty_fifo();
    uint64_t next_clock = quoring_controller_step();
    trace_reason(board, before);
    board->node = quoring_controller_node();
    if (!qrig_inspect(board)) return;
    check_cycle(board);
    uint64_t output_end = board->node && has_active_output() ? quoring_drive_end(board->node) : 0;
    for (unsigned number = 0; number <= ADDED_PINS; number++) output_end = later(output_end, firmware.pins[number].load_end_us);
    qrig_end_turn(board, output_end, next_clock);
}

/* ---- What a test calls ----------------------------------------------------------------------- */

quoring_rig_t *quoring_rig_new_controllers(const quoring_rig_config_t *config, void (*control_of_product)(uint64_t now_us))
{
    static const controller_calls_t calls = {open_controller, run_cycle, {hear_on_first, hear_on_second}, quoring_controller_waits_for};
    quoring_rig_t *rig = quoring_rig_new(config);
    if (!control_of_product) qrig_fail(rig, "quoring_rig_new_controllers() needs `control`.");
    if (!rig->config.step && (rig->config.hear || rig->config.hear_second || rig->config.is_ready)) {
        qrig_fail(rig, "a controller has inputs and starts by itself, so leave out `hear`, `hear_second` and `is_ready`.");
    }
    rig->controller = &calls;
    rig->control = control_of_product;
    rig->hear_in_stall = hear_in_stall;
    QUORING_RIG_VARIABLE(rig, qctl);
    QUORING_RIG_VARIABLE(rig, qctl_queue);
    QUORING_RIG_VARIABLE(rig, firmware);
    return rig;
}

uint8_t quoring_rig_pin_driver(quoring_rig_t *rig, const struct quoring_pin *pin)
{
    board_t *entered = qrig_entered();
    uint8_t driver = QUORING_NO_NODE;
    if (!entered) return driver;
    EACH_BOARD(board, rig) {
        if (!board->is_on) continue;
        qrig_enter(board);
        if (pin && !number_of(pin)) continue;
        if (qrig_clock_at(board, rig->now) < firmware.pins[number_of(pin)].end_us) driver = board->id;
    }
    qrig_enter(entered);
    return driver;
}

void quoring_rig_buttons(quoring_rig_t *rig, uint8_t id, uint8_t buttons)
{
    board_t *board = qrig_board_with(rig, id);
    if (board) board->buttons = buttons;
}

const char *quoring_rig_hold(quoring_rig_t *rig, uint8_t id, uint8_t button)
{
    quoring_rig_buttons(rig, id, button);
    qrig_advance(rig, HOLD_US);
    quoring_rig_buttons(rig, id, 0);
    return qrig_advance(rig, RELEASE_US) ? NULL : rig->failure;
}

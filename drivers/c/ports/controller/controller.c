/* Lists the product's structures, and passes its calls to the library, which has all rules. */
#include "quoring_controller.h"

/* Only some programs and ports define these: see common/quoring_port.h. */
__attribute__((weak)) uint32_t quoring_port_margin_us(void);
__attribute__((weak)) uint32_t quoring_port_own_margin_us(void);
__attribute__((weak)) const quoring_flash_timing_t *quoring_port_flash_timing(void);
__attribute__((weak)) int quoring_port_command_filter(uint8_t bus, uint32_t id, uint32_t mask, uint8_t flags, void (*on_overrun)(void));
__attribute__((weak)) const volatile uint32_t *quoring_port_withdrawals(int (*send_until)(const quoring_can_frame_t *, uint8_t, uint64_t));
__attribute__((weak)) void quoring_port_tend_bus(void);

typedef char quoring_queued_frames_must_be_a_power_of_two[QUORING_QUEUED_FRAMES & (QUORING_QUEUED_FRAMES - 1) ? -1 : 1];

qctl_t qctl;
qctl_queue_t qctl_queue;

/* ---- The lists ------------------------------------------------------------------------------- */

/* Appends an item, unless the list has it. `next` is the item's link. */
static void list(void **link, void *item, void **next)
{
    ptrdiff_t offset = (char *)next - (char *)item;
    qctl.binding.tables.data_bytes = QUORING_DATA_BYTES;
    while (*link && *link != item) link = (void **)(void *)((char *)*link + offset);
    *link = item;
}

void quoring_add_input(quoring_input_t *input)
{
    input->age_us = UINT64_MAX;
    list(&qctl.binding.tables.inputs, input, &input->own.slot.next);
}

void quoring_add_monitored_input(quoring_input_t *input)
{
    input->own.slot.kind |= QUORING_SLOT_MONITORED;
    quoring_add_input(input);
}

void quoring_add_optional_input(quoring_input_t *input)
{
    input->own.slot.kind |= QUORING_SLOT_OPTIONAL;
    quoring_add_input(input);
}

void quoring_add_matching_input(quoring_input_t *input, quoring_match_t *match)
{
    input->own.slot.match = match;
    match->own.input = input;
    quoring_add_input(input);
}

void quoring_add_output(quoring_output_t *output) { list(&qctl.binding.tables.outputs, output, &output->own.slot.next); }

void quoring_add_live_output(quoring_output_t *output, quoring_input_t *last)
{
    last->id = output->id;
    last->size = output->size;
    last->flags = output->flags;
    last->bus = output->bus;
    last->timeout_us = output->period_us;
    last->own.slot.kind = output->own.slot.kind = QUORING_SLOT_LIVE;
    quoring_add_input(last);
    quoring_add_output(output);
}

void quoring_add_output_on_change(quoring_output_t *output, quoring_change_t *change)
{
    output->own.slot.change = change;
    quoring_add_output(output);
}

void quoring_add_pin(quoring_pin_t *pin) { list(&qctl.binding.tables.pins, pin, &pin->own.next); }

void quoring_add_timer(quoring_timer_t *timer)
{
    list(&qctl.binding.tables.timers, timer, &timer->own.next);
    quoring_binding_use_timers(&qctl.binding);
}

static void note_overrun(void) { quoring_binding_note_overrun(&qctl.binding); }

void quoring_add_command_input(quoring_command_input_t *input)
{
    input->own.kind = QUORING_SLOT_COMMAND;
    list(&qctl.binding.tables.command_inputs, input, &input->own.next);
    qctl_queue.queue.rows = qctl_queue.rows;
    qctl_queue.queue.pending = qctl_queue.pending;
    qctl_queue.queue.capacity = QUORING_QUEUED_FRAMES;
    qctl_queue.queue.add_filter = quoring_port_command_filter;
    qctl_queue.queue.on_overrun = note_overrun;
    qctl.binding.tables.queue = &qctl_queue.queue;
    quoring_binding_use_queue(&qctl.binding);
}

void quoring_add_matching_command_input(quoring_command_input_t *input, quoring_match_t *match)
{
    input->own.match = match;
    match->own.input = input;
    quoring_add_command_input(input);
}

void quoring_add_repeat_filter(bool (*is_repeat)(const void *command, size_t size)) { qctl_queue.queue.is_repeat = is_repeat; }

int quoring_add_command_fifo(int (*add_filter)(uint8_t bus, uint32_t id, uint8_t flags, void (*on_overrun)(void)))
{
    qctl_queue.queue.add_exact_filter = add_filter;
    return quoring_binding_add_command_fifo(&qctl.binding);
}

void quoring_add_stop_command(const void *bytes, size_t size)
{
    qctl.binding.tables.stop_command = bytes;
    qctl.binding.tables.stop_size = size;
}

void quoring_omit_stop_command(void) { qctl.binding.tables.omits_stop = true; }

void quoring_add_service(uint32_t health_id, uint8_t flags)
{
    qctl.binding.tables.health_id = health_id;
    qctl.binding.tables.service_flags = flags;
    qctl.binding.program.tend_bus = quoring_port_tend_bus;
    quoring_binding_use_service(&qctl.binding);
}

void quoring_omit_commissioning_and_repair(void) { qctl.binding.tables.omits_service = true; }

/* ---- In `main` ------------------------------------------------------------------------------- */

/* The earlier hook lets lower-priority RTOS tasks run, one of which may do the erasing. */
static void idle(void *context)
{
    const quoring_board_t *board = qctl.binding.program.board;
    if (board->feed_watchdog) board->feed_watchdog();
    if (qctl.earlier_idle) qctl.earlier_idle(context);
}

int quoring_controller_open_with(int (*start)(quoring_t **, void *, size_t, const quoring_config_t *),
                                 const quoring_board_t *board, quoring_config_t *config, quoring_control_t *control)
{
    quoring_program_t *program = &qctl.binding.program;
    if (!board || !config || !control || !config->now_us || program->board) return QUORING_E_ARGUMENT;
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = idle, .context = config->additions.idle_context};
    /* A configuration that has survived a reset has this hook already. */
    if (config->additions.idle != idle) qctl.earlier_idle = config->additions.idle;
    quoring_add_hooks(config, &hooks);
    config->without_commissioning = qctl.binding.tables.omits_service;
    program->start = start;
    program->control = control;
    program->board = board;
    program->config = config;
    program->margin_us = quoring_port_margin_us;
    program->port_margin_us = quoring_port_own_margin_us;
    program->flash_timing = quoring_port_flash_timing;
    for (int bus = 0; bus < 2 && quoring_port_withdrawals; bus++) program->withdrawals[bus] = quoring_port_withdrawals(board->send_until[bus]);
    return quoring_binding_open(&qctl.binding);
}

void quoring_controller_hear(const quoring_can_frame_t *frame, uint8_t flags) { quoring_binding_hear(&qctl.binding, 0, frame, flags); }

void quoring_controller_hear_second(const quoring_can_frame_t *frame, uint8_t flags) { quoring_binding_hear(&qctl.binding, 1, frame, flags); }

uint64_t quoring_controller_step(void) { return quoring_binding_step(&qctl.binding); }

void quoring_controller_press(uint8_t button) { qctl.binding.program.pressed = button; }

quoring_reason_t quoring_controller_reason(void) { return qctl.binding.program.reason; }

quoring_warning_t quoring_controller_warning(void) { return qctl.binding.program.warning; }

int quoring_controller_last_stop(void) { return qctl.binding.program.stop; }

void quoring_controller_waits_for(char *text, size_t size) { quoring_binding_waits_for(&qctl.binding, text, size); }

/* ---- In `control` ---------------------------------------------------------------------------- */

quoring_t *quoring_controller_node(void) { return qctl.binding.program.node; }

bool quoring_controller_drives(void) { return quoring_binding_drives(&qctl.binding); }

void quoring_controller_drive_pin(uint64_t until_us)
{
    qctl.uses_pin |= until_us != 0;
    quoring_binding_drive_pin(&qctl.binding, NULL, until_us);
}

void quoring_pin_drive(quoring_pin_t *pin, uint64_t until_us) { quoring_binding_drive_pin(&qctl.binding, pin, until_us); }

bool quoring_pin_is_on(const quoring_pin_t *pin) { return quoring_binding_is_on(&qctl.binding, pin); }

void quoring_controller_unfit(void) { quoring_binding_unfit(&qctl.binding); }

bool quoring_controller_submit(quoring_command_t *command, const void *bytes, size_t size)
{
    return quoring_binding_submit(&qctl.binding, command, bytes, size);
}

bool quoring_controller_submit_local(quoring_command_t *command, const void *bytes, size_t size)
{
    return quoring_binding_submit_local(&qctl.binding, command, bytes, size);
}

bool quoring_controller_read(quoring_command_t *command) { return quoring_binding_read(&qctl.binding, command); }

int quoring_controller_send(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return quoring_binding_send(&qctl.binding, bus, frame, flags, end_us);
}

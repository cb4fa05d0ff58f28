/* Opens the controller, and passes the product's calls to the library. */
#include "controller_parts.h"

/* Only some programs define it. */
__attribute__((weak)) uint32_t quoring_port_margin_us(void);

qctl_t qctl;

/* ---- The library's callbacks ----------------------------------------------------------------- */

/* The earlier hook lets lower-priority RTOS tasks run, one of which may do the erasing. */
static void idle(void *context)
{
    if (qctl_board()->feed_watchdog) qctl_board()->feed_watchdog();
    if (qctl.earlier_idle) qctl.earlier_idle(context);
}

static int start_node(void)
{
    return qctl.start(&qctl.binding.node, qctl_board()->memory, qctl_board()->memory_size, qctl.binding.config);
}

static bool call_control(uint64_t now_us)
{
    qctl_collect_results();
    if (qctl.timer_calls) qctl.timer_calls->update();
    qctl.has_request = false;
    qctl.control(now_us);
    qctl_clear_counts();
    return qctl.has_request;
}

static void *next_pin(void *previous, quoring_binding_pin_t *facts)
{
    quoring_pin_t *pin = previous ? ((quoring_pin_t *)previous)->own.next : &qctl.pin;
    if (!pin) return NULL;
    facts->drive_until = previous ? pin->drive_until : qctl_board()->drive_until;
    facts->release_us = previous ? pin->release_us : qctl_board()->release_us;
    facts->min_off_us = pin->min_off_us;
    facts->state = &pin->own.state;
    return pin;
}

static void note_sent(void *output)
{
    if (qctl.note_sent) qctl.note_sent(output);
}

/* ---- In `main` ------------------------------------------------------------------------------- */

static int check_pins(void)
{
    for (const quoring_pin_t *pin = qctl.pin.own.next; pin; pin = pin->own.next) {
        if (!pin->drive_until) return QUORING_E_CALLBACK;
    }
    bool has_pin = qctl_board()->drive_until || qctl.pin.own.next;
    return has_pin && !qctl.binding.config->lease_drift_ppm ? QUORING_E_TIMEOUTS : QUORING_OK;
}

static int check_settings(quoring_config_t *config)
{
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = idle, .context = config->additions.idle_context};
    /* A configuration that has survived a reset has this hook already. */
    if (config->additions.idle != idle) qctl.earlier_idle = config->additions.idle;
    int result = quoring_add_hooks(config, &hooks);
    if (qctl.mistake) result = QUORING_E_ARGUMENT;
    if (result == QUORING_OK) result = qctl_check_frames();
    if (result == QUORING_OK) result = check_pins();
    if (result == QUORING_OK && qctl.queue) result = qctl.queue->check();
    if (result == QUORING_OK && qctl.matcher) result = qctl.matcher->check();
    if (result == QUORING_OK && qctl.timer_calls) result = qctl.timer_calls->check();
    return result;
}

int quoring_controller_open_with(int (*start)(quoring_t **, void *, size_t, const quoring_config_t *),
                                 const quoring_board_t *board, quoring_config_t *config, quoring_control_t *control)
{
    static const quoring_binding_calls_t calls = {start_node, call_control, qctl_next_input, qctl_next_output, next_pin, note_sent};
    if (!board || !config || !control || !config->now_us || qctl_board()) return QUORING_E_ARGUMENT;
    qctl.control = control;
    qctl.start = start;
    qctl.binding.calls = &calls;
    qctl.binding.board = board;
    qctl.binding.config = config;
    qctl.binding.declared_margin_us = quoring_port_margin_us;
    int result = quoring_binding_open(&qctl.binding, check_settings(config));
    qctl.has_wrong_setting = result != QUORING_OK;
    return result;
}

uint64_t quoring_controller_step(void) { return qctl_board() ? quoring_binding_step(&qctl.binding) : UINT64_MAX; }

quoring_reason_t quoring_controller_reason(void) { return qctl.binding.reason; }

quoring_warning_t quoring_controller_warning(void) { return qctl.binding.warning; }

/* ---- In `control` ---------------------------------------------------------------------------- */

quoring_t *quoring_controller_node(void) { return qctl.binding.node; }

bool quoring_controller_drives(void)
{
    const quoring_config_t *config = qctl.binding.config;
    return qctl.binding.node && !qctl.binding.hides_lease &&
           quoring_may_drive(qctl.binding.node, config->now_us(config->clock_context));
}

void quoring_controller_drive_pin(uint64_t until_us)
{
    qctl.uses_pin |= until_us != 0;
    quoring_binding_drive_pin(&qctl.binding, 0, until_us);
}

void quoring_controller_unfit(void) { quoring_binding_unfit(&qctl.binding); }

int quoring_controller_send(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return quoring_binding_send(&qctl.binding, bus, frame, flags, end_us);
}

/* ---- In a port ------------------------------------------------------------------------------- */

void quoring_controller_note_port_end(uint64_t end_us, uint32_t margin_us)
{
    qctl.binding.port_end_us = end_us;
    qctl.binding.port_margin_us = margin_us;
}

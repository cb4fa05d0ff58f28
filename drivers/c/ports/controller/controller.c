/* Node startup, and the sequence of a cycle. */
#include "controller_parts.h"

/* Only some ports define it: see common/quoring_port.h. */
__attribute__((weak)) uint32_t quoring_port_margin_us(void);

qctl_t qctl;

uint64_t qctl_read_clock(void) { return qctl.config->now_us(qctl.config->clock_context); }

uint32_t qctl_election_timeout(void) { return qctl.config->election_timeout_us ? qctl.config->election_timeout_us : QCTL_SECOND; }

static void feed_watchdog(void)
{
    if (qctl.board->feed_watchdog) qctl.board->feed_watchdog();
}

/* The earlier hook lets lower-priority RTOS tasks run, one of which may do the erasing. */
void qctl_idle(void *context)
{
    feed_watchdog();
    if (qctl.earlier_idle) qctl.earlier_idle(context);
}

quoring_t *quoring_controller_node(void) { return qctl.node; }

quoring_reason_t quoring_controller_reason(void) { return qctl.reason; }

quoring_warning_t quoring_controller_warning(void) { return qctl.warning; }

/* ---- The start ------------------------------------------------------------------------------- */

static int check_settings(void)
{
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = qctl_idle, .context = qctl.config->additions.idle_context};
    /* A configuration that has survived a reset has this hook already. */
    if (qctl.config->additions.idle != qctl_idle) qctl.earlier_idle = qctl.config->additions.idle;
    int result = quoring_add_hooks(qctl.config, &hooks);
    if (result == QUORING_OK) result = qctl_check_frames();
    if (result == QUORING_OK && qctl.queue) result = qctl.queue->open();
    if (result == QUORING_OK && qctl.service) result = qctl.service->open();
    return result;
}

int quoring_controller_open_with(int (*start)(quoring_t **, void *, size_t, const quoring_config_t *),
                                 const quoring_board_t *board, quoring_config_t *config, quoring_control_t *control)
{
    if (!board || !config || !control || !config->now_us || qctl.board) return QUORING_E_ARGUMENT;
    qctl.board = board;
    qctl.config = config;
    qctl.control = control;
    qctl.start = start;
    qctl.error = check_settings();
    qctl.has_wrong_setting = qctl.error != QUORING_OK;
    /* With wrong settings, a repair could erase the wrong pages. */
    if (qctl.error) qctl.service = NULL;
    return qctl.error;
}

static void configure_rules(void)
{
    uint32_t margin_us = quoring_port_margin_us ? quoring_port_margin_us() : 0;
    quoring_cycle_configure(&qctl.rules, qctl.config, qctl_election_timeout(), qctl.board->release_us, margin_us, qctl.health_id,
                            qctl.service_flags);
}

static void start_node(void)
{
    int result = qctl.service ? qctl.service->find_cluster() : QUORING_OK;
    if (result == QUORING_BUSY) return;
    if (result == QUORING_OK) result = qctl.start(&qctl.node, qctl.board->memory, qctl.board->memory_size, qctl.config);
    if (result == QUORING_OK && qctl.service) result = quoring_require_commission(qctl.node);
    qctl.error = result;
}

/* ---- Fitness and the pin --------------------------------------------------------------------- */

static void set_fitness(void) { quoring_cycle_fitness(&qctl.rules, qctl.node, qctl.is_control_fit, &qctl.reason, &qctl.warning); }

void quoring_controller_unfit(void)
{
    qctl.is_control_fit = false;
    set_fitness();
}

bool quoring_controller_drives(void) { return qctl.node && quoring_may_drive(qctl.node, qctl_read_clock()); }

void quoring_controller_drive_pin(uint64_t until_us) { qctl.pin_end_us = until_us; }

/* ---- A cycle --------------------------------------------------------------------------------- */

static uint64_t run_node(void)
{
    uint64_t begin_us = qctl.now_us;
    qctl.has_request = false;
    uint64_t next_us = quoring_poll(qctl.node);
    quoring_status_t status = {0};
    quoring_status(qctl.node, &status);
    qctl.error = status.halt;
    if (status.halt) return next_us;

    qctl.now_us = qctl_read_clock();
    if (qctl.queue) qctl.queue->forward();
    if (!status.is_restoring) {
        qctl_collect_results();
        qctl.is_control_fit = true;
        qctl.control(qctl.now_us);
        qctl_clear_counts();
    }
    if (quoring_cycle_end(&qctl.rules, qctl.now_us - begin_us, qctl_read_clock() - qctl.now_us)) {
        set_fitness();
        next_us = 0;
    }
    return status.is_restoring ? next_us : qctl_earlier(next_us, qctl_send_outputs());
}

uint64_t quoring_controller_step(void)
{
    const quoring_board_t *board = qctl.board;
    if (!board) return UINT64_MAX;
    qctl.now_us = qctl_read_clock();
    qctl.pin_end_us = 0;
    if (!qctl.node) configure_rules();
    quoring_cycle_begin(&qctl.rules, qctl.now_us);
    qctl_take_inputs();
    set_fitness();

    uint64_t next_us = 0;
    if (qctl_runs()) next_us = run_node();
    else if (!qctl.error) start_node();
    if (board->drive_until) board->drive_until(quoring_cycle_pin_end(&qctl.rules, qctl.node, qctl.pin_end_us));

    if (qctl.error) qctl.reason = (quoring_reason_t){.kind = QUORING_REASON_ERROR, .error = qctl.error};
    else if (!qctl.node) qctl.reason = (quoring_reason_t){.kind = QUORING_REASON_NO_ID};
    if (qctl.service) qctl.service->step();
    feed_watchdog();

    if (!qctl_runs()) next_us = UINT64_MAX;
    else if (qctl.has_request) next_us = 0;
    return qctl_earlier(next_us, qctl.now_us + QUORING_CYCLE_US);
}

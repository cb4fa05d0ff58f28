/* Node startup, and the sequence of a cycle. */
#include "controller_parts.h"

/* Only some programs define it. */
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
    qctl.is_margin_declared = quoring_port_margin_us != NULL;
    uint32_t margin_us = qctl.is_margin_declared ? quoring_port_margin_us() : 0;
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

/* ---- Margins ------------------------------------------------------------------------------------
 * These functions observe what the product and its port subtract from the end of the lease, unless
 * the program declares that. The library decides how long the lease must be for it. */

uint64_t qctl_lease_end(void)
{
    uint64_t end_us = quoring_drive_end(qctl.node);
    qctl.lease_use.own_reads += end_us != 0;
    return end_us;
}

void qctl_note_wanted_end(uint64_t end_us)
{
    uint64_t lease_end_us = qctl_lease_end();
    qctl.lease_use.same_ends += end_us == lease_end_us && end_us != 0;
    qctl.lease_use.has_earlier_end |= end_us < lease_end_us;
}

/* Returns whether the lease may have been too short for the last call of `control`. */
static bool check_product_margin(void)
{
    if (qctl.is_margin_declared) return false;
    bool has_grown = quoring_cycle_product_margin(&qctl.rules, qctl.node, &qctl.lease_use, qctl_read_clock());
    qctl.lease_use = (quoring_lease_use_t){0};
    return has_grown;
}

/* A custom port reports nothing, so its margin may be the whole lease. */
void qctl_expect_port_end(void) { qctl.port_end_us = 0; }

void quoring_controller_note_port_end(uint64_t end_us, uint32_t margin_us)
{
    qctl.port_end_us = end_us;
    qctl.port_margin_us = margin_us;
}

bool qctl_check_port_margin(uint64_t end_us)
{
    /* A declared margin includes what is subtracted before the port. An end in the past hides it. */
    bool is_measured = !qctl.is_margin_declared && end_us > qctl.now_us;
    uint64_t received_us = is_measured ? qctl_earlier(qctl.port_end_us, end_us) : end_us;
    bool has_grown = quoring_cycle_port_margin(&qctl.rules, end_us - received_us + qctl.port_margin_us);
    qctl.needs_cycle |= has_grown;
    return has_grown;
}

/* ---- Fitness and the pin --------------------------------------------------------------------- */

static void set_fitness(void) { quoring_cycle_fitness(&qctl.rules, qctl.node, qctl.is_control_fit, &qctl.reason, &qctl.warning); }

void quoring_controller_unfit(void)
{
    qctl.is_control_fit = false;
    set_fitness();
}

bool quoring_controller_drives(void) { return qctl.node && quoring_may_drive(qctl.node, qctl_read_clock()); }

void quoring_controller_drive_pin(uint64_t until_us)
{
    qctl.pin_end_us = until_us;
    qctl_note_wanted_end(until_us);
}

static void drive_pin(void)
{
    uint64_t end_us = quoring_cycle_pin_end(&qctl.rules, qctl.node, qctl.pin_end_us);
    qctl_expect_port_end();
    qctl.board->drive_until(end_us);
    qctl_check_port_margin(end_us);
}

/* ---- A cycle --------------------------------------------------------------------------------- */

static void call_control(uint64_t now_us)
{
    qctl_collect_results();
    qctl.is_control_fit = true;
    qctl.pin_end_us = 0;
    qctl.control(now_us);
    qctl_clear_counts();
}

static void run_product(void)
{
    call_control(qctl.now_us);
    if (!check_product_margin()) return;
    /* The product may have found the lease too short. It decides again before the pin goes off. */
    set_fitness();
    call_control(qctl_read_clock());
}

static uint64_t run_node(void)
{
    uint64_t begin_us = qctl.now_us;
    qctl.needs_cycle = false;
    uint64_t next_us = quoring_poll(qctl.node);
    quoring_status_t status = {0};
    quoring_status(qctl.node, &status);
    qctl.error = status.halt;
    if (status.halt) return next_us;

    qctl.now_us = qctl_read_clock();
    if (qctl.queue) qctl.queue->forward();
    if (!status.is_restoring) run_product();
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
    if (board->drive_until) drive_pin();

    if (qctl.error) qctl.reason = (quoring_reason_t){.kind = QUORING_REASON_ERROR, .error = qctl.error};
    else if (!qctl.node) qctl.reason = (quoring_reason_t){.kind = QUORING_REASON_NO_ID};
    if (qctl.service) qctl.service->step();
    feed_watchdog();

    if (!qctl_runs()) next_us = UINT64_MAX;
    else if (qctl.needs_cycle) next_us = 0;
    return qctl_earlier(next_us, qctl.now_us + QUORING_CYCLE_US);
}

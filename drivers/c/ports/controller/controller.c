/* The start of the node, and the order of a cycle. */
#include "controller_parts.h"

qctl_t qctl;

uint64_t qctl_read_clock(void) { return qctl.config->now_us(qctl.config->clock_context); }

uint32_t qctl_election_timeout(void) { return qctl.config->election_timeout_us ? qctl.config->election_timeout_us : QCTL_SECOND; }

static void feed_watchdog(void)
{
    if (qctl.board->feed_watchdog) qctl.board->feed_watchdog();
}

/* The earlier hook lets the lower tasks of an RTOS run, one of which may do the erasing. */
void qctl_idle(void *context)
{
    feed_watchdog();
    if (qctl.earlier_idle) qctl.earlier_idle(context);
}

quoring_t *quoring_controller_node(void) { return qctl.node; }

quoring_reason_t quoring_controller_reason(void) { return qctl.reason; }

/* ---- The start ------------------------------------------------------------------------------- */

static int check_settings(void)
{
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = qctl_idle, .context = qctl.config->additions.idle_context};
    /* A configuration that has outlasted a reset has this hook already. */
    if (qctl.config->additions.idle != qctl_idle) qctl.earlier_idle = qctl.config->additions.idle;
    int result = quoring_add_hooks(qctl.config, &hooks);
    if (result == QUORING_OK) result = qctl_check_frames();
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

static void start_node(void)
{
    int result = qctl.service ? qctl.service->find_cluster() : QUORING_OK;
    if (result == QUORING_BUSY) return;
    if (result == QUORING_OK) result = qctl.start(&qctl.node, qctl.board->memory, qctl.board->memory_size, qctl.config);
    if (result == QUORING_OK && qctl.service) result = quoring_require_commission(qctl.node);
    qctl.error = result;
}

/* ---- Fitness and the pin --------------------------------------------------------------------- */

/* A loop that hangs polls no more, so the lease ends without a deadline for the fitness. */
static void judge_fitness(void)
{
    qctl.reason = qctl_missing_frame();
    if (!qctl.reason.kind && !qctl.is_control_fit) qctl.reason.kind = QUORING_REASON_CONTROL;
    quoring_fit_until(qctl.node, qctl.reason.kind ? 0 : UINT64_MAX);
}

void quoring_controller_unfit(void)
{
    qctl.is_control_fit = false;
    judge_fitness();
}

bool quoring_controller_drives(void) { return qctl.node && quoring_may_drive(qctl.node, qctl_read_clock()); }

void quoring_controller_drive_pin(uint64_t until_us) { qctl.pin_end_us = until_us; }

static void drive_pin(void)
{
    if (!qctl.board->drive_until) return;
    uint64_t lease_end_us = quoring_drive_end(qctl.node);
    uint64_t latest_us = lease_end_us > qctl.board->release_us ? lease_end_us - qctl.board->release_us : 0;
    qctl.board->drive_until(qctl_earlier(qctl.pin_end_us, latest_us));
}

/* ---- A cycle --------------------------------------------------------------------------------- */

/* The fitness comes before the poll, so that no lease is renewed without the inputs. */
static uint64_t run_node(void)
{
    qctl_take_inputs();
    judge_fitness();
    qctl.has_request = false;
    uint64_t next_us = quoring_poll(qctl.node);
    quoring_status_t status = {0};
    quoring_status(qctl.node, &status);
    qctl.error = status.halt;
    if (status.halt || status.is_restoring) return next_us;

    qctl.now_us = qctl_read_clock();
    qctl_collect_results();
    qctl.is_control_fit = true;
    qctl.control(qctl.now_us);
    qctl_clear_counts();
    return qctl_earlier(next_us, qctl_send_outputs());
}

uint64_t quoring_controller_step(void)
{
    if (!qctl.board) return UINT64_MAX;
    qctl.now_us = qctl_read_clock();
    qctl.pin_end_us = 0;
    uint64_t next_us = 0;
    if (qctl_runs()) next_us = run_node();
    else if (!qctl.error) start_node();
    drive_pin();

    if (qctl.error) qctl.reason = (quoring_reason_t){.kind = QUORING_REASON_ERROR, .error = qctl.error};
    else if (!qctl.node) qctl.reason = (quoring_reason_t){.kind = QUORING_REASON_NO_ID};
    if (qctl.service) qctl.service->step();
    feed_watchdog();

    if (!qctl_runs()) next_us = UINT64_MAX;
    else if (qctl.has_request) next_us = 0;
    return qctl_earlier(next_us, qctl.now_us + QUORING_CYCLE_US);
}

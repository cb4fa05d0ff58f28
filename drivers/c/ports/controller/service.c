/* Reports the board's status to the library in each cycle, and executes the resulting actions. */
#include "controller_parts.h"

/* Only some ports define it: see common/quoring_port.h. */
__attribute__((weak)) void quoring_port_tend_bus(void);

qctl_service_t qctl_service;

static uint32_t all_boards(void) { return (1u << qctl.config->nodes) - 1; }

/* The time differs between machines even if the chip has no UID and no RNG. */
static uint32_t new_cluster(void)
{
    const uint64_t numbers[] = {qctl.config->random, qctl.now_us};
    uint32_t cluster = quoring_crc32c(0, numbers, sizeof numbers);
    if (qctl.config->chip_id) cluster = quoring_crc32c(cluster, qctl.config->chip_id, qctl.config->chip_id_size);
    return cluster ? cluster : 1;
}

static void stop_node(void)
{
    qctl.node = NULL;
    qctl.error = QUORING_E_HALTED;
}

/* The next start shows whether a repair has worked, and the button repeats it. */
static void restart(void) { qctl.board->reset(); }

/* The id goes last, so that no log is ever without it. */
static void erase(void)
{
    stop_node();
    int result = quoring_format(qctl.board->memory, qctl.board->memory_size, qctl.config);
    if (result == QUORING_OK && qctl_service.has_id_page) qctl_store_cluster(0);
    restart();
}

static void rescue(void)
{
    uint32_t tag = quoring_log_tag(qctl.node);
    stop_node();
    quoring_continue_log(qctl.board->memory, qctl.board->memory_size, qctl.config, 1u << qctl.config->id, tag);
    restart();
}

static void step(void)
{
    const quoring_config_t *config = qctl.config;
    quoring_service_facts_t facts = {
        .now_us = qctl.now_us,
        .health_id = qctl.health_id,
        .cluster = config->cluster,
        .election_timeout_us = qctl_election_timeout(),
        .error = qctl.error,
        .reason_id = qctl.reason.id,
        .reason_kind = qctl.reason.kind,
        .reason_bus = qctl.reason.bus,
        .reason_cause = qctl.reason.cause,
        .id = config->id,
        .nodes = config->nodes,
    };
    quoring_service_orders_t orders;
    if (quoring_port_tend_bus && !qctl_runs()) quoring_port_tend_bus();
    qctl_take_announcements(&facts);
    qctl_take_buttons(&facts);
    if (quoring_service_step(&qctl_service.rules, qctl.node, &facts, &orders) != QUORING_OK) return;

    qctl_send_service_frames(&orders);
    if (orders.join) qctl.error = qctl_adopt_cluster(orders.join);
    if (orders.commission) quoring_commission(qctl.node);
    /* The request waits for the spares, and is repeated if it fails. */
    if (orders.add_spares && !qctl_service.adding.own.request) {
        qctl_service.adding.own.request = quoring_set_members(qctl.node, all_boards(), 0);
        qctl_await(&qctl_service.adding);
    }
    if (orders.action == QUORING_SERVICE_CREATE) qctl.error = qctl_adopt_cluster(new_cluster());
    if (orders.action == QUORING_SERVICE_RESCUE) rescue();
    if (orders.action == QUORING_SERVICE_ERASE) erase();
}

/* ---- The start ------------------------------------------------------------------------------- */

static int open_service(void)
{
    const quoring_config_t *config = qctl.config;
    uint32_t last_id = qctl.service_flags & QUORING_CAN_EXTENDED ? 0x1FFFFFF0 : 0x7F0;
    uint32_t health_id = qctl.health_id;
    if (health_id % 16 || health_id == 0 || health_id > last_id || qctl.service_flags > QUORING_CAN_EXTENDED) return QUORING_E_BUS;
    if (!qctl.board->send_until[0] || !qctl.board->reset) return QUORING_E_CALLBACK;
    if (config->nodes > QUORING_SERVICE_BOARDS || config->id >= config->nodes) return QUORING_E_NODES;
    if (config->first_voters && config->first_voters != all_boards()) return QUORING_E_NODES;
    qctl_service.has_id_page = config->cluster == 0;
    return qctl_service.has_id_page && config->additions.witness_code ? QUORING_E_WITNESS : QUORING_OK;
}

void quoring_add_service(uint32_t health_id, uint8_t flags)
{
    static const qctl_service_calls_t calls = {open_service, qctl_find_cluster, qctl_hear_announcement, step};
    qctl.health_id = health_id;
    qctl.service_flags = flags;
    qctl.service = &calls;
}

/* What the buttons do: the first start, the rescue, and the erasing of a used board. */
#include "controller_parts.h"

/* Only some ports define it: see common/quoring_port.h. */
__attribute__((weak)) void quoring_port_tend_bus(void);

enum { NO_LEADER_US = 10 * QCTL_SECOND }; /* a repair needs this long without a leader */

/* The others take the id of a new machine within this time, and answer within these timeouts. */
enum { FOUNDING_US = 10 * QCTL_SECOND, FOUNDING_TIMEOUTS = 5 };

qctl_service_t qctl_service;

static uint32_t all_boards(void) { return (1u << qctl.config->nodes) - 1; }

static bool has_log(const quoring_status_t *status) { return status->last > 0 && !status->is_recovering; }

static bool is_only_voter(const quoring_status_t *status) { return status->voters == 1u << qctl.config->id; }

/* ---- A new machine --------------------------------------------------------------------------- */

static bool is_founding(void) { return qctl.now_us < qctl_service.founding_until_us; }

/* The time differs between machines even if the chip has no UID and no RNG. */
static uint32_t new_cluster(void)
{
    const uint64_t numbers[] = {qctl.config->random, qctl.now_us};
    uint32_t cluster = quoring_crc32c(0, numbers, sizeof numbers);
    if (qctl.config->chip_id) cluster = quoring_crc32c(cluster, qctl.config->chip_id, qctl.config->chip_id_size);
    return cluster ? cluster : 1;
}

/* Board 0 announces an id until the others have started with it, and then confirms the cluster. */
static void begin_machine(void)
{
    if (qctl.node && quoring_commission(qctl.node) == QUORING_OK) return;
    if (qctl.config->id != 0 || !qctl_others_have_no_log()) return;
    if (!qctl.config->cluster) qctl.error = qctl_store_cluster(new_cluster());
    qctl_service.founding_until_us = qctl.now_us + FOUNDING_US + (uint64_t)FOUNDING_TIMEOUTS * qctl_election_timeout();
}

static void go_on_founding(const quoring_status_t *status)
{
    if (!is_founding() || !qctl.node) return;
    if (status->last > 0) qctl_service.founding_until_us = 0;
    else quoring_commission(qctl.node);
}

/* ---- Repairs --------------------------------------------------------------------------------- */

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

/* Spares in all other places show that the old cluster is gone, and not merely unplugged. */
static void rescue(void)
{
    if (!qctl_others_have_no_log()) return;
    uint32_t tag = quoring_log_tag(qctl.node);
    stop_node();
    quoring_continue_log(qctl.board->memory, qctl.board->memory_size, qctl.config, 1u << qctl.config->id, tag);
    restart();
}

/* After a rescue, this board is the only voter. The request waits for the spares, and is
 * repeated if it fails. */
static void add_spares(const quoring_status_t *status)
{
    bool leads_alone = status->role == QUORING_LEADER && is_only_voter(status);
    if (!leads_alone || status->voters == all_boards() || qctl_service.adding.own.request) return;
    qctl_await(&qctl_service.adding, quoring_set_members(qctl.node, all_boards(), 0));
}

/* ---- The buttons ----------------------------------------------------------------------------- */

void quoring_controller_press(uint8_t button) { qctl_service.pressed = button; }

static void handle_button(uint8_t button, const quoring_status_t *status)
{
    bool runs = qctl_runs();
    /* The only voter always leads, so it could never be erased. */
    bool may_lead = button == QUORING_ERASE && is_only_voter(status);
    if (runs && !may_lead && qctl.now_us < qctl_service.leader_until_us) return;
    /* Beside other boards, this one may have the last log. */
    if (button == QUORING_ERASE && (!runs || !qctl_hears_a_board())) erase();
    if (button != QUORING_BEGIN || qctl.error) return;
    if (has_log(status)) rescue();
    else begin_machine();
}

static void step(void)
{
    quoring_status_t status = qctl_status();
    if (quoring_port_tend_bus && !qctl_runs()) quoring_port_tend_bus();
    qctl_take_announcements();
    qctl_send_health();
    if (!qctl.error) {
        go_on_founding(&status);
        qctl_announce(has_log(&status) || is_founding() ? qctl.config->cluster : 0);
        add_spares(&status);
    }
    if (status.leader != QUORING_NO_NODE) qctl_service.leader_until_us = qctl.now_us + NO_LEADER_US;

    uint8_t button = qctl_held_button() | qctl_service.pressed;
    qctl_service.pressed = 0;
    if (button) handle_button(button, &status);
}

/* ---- The start ------------------------------------------------------------------------------- */

static int open_service(void)
{
    const quoring_config_t *config = qctl.config;
    uint32_t last_id = qctl_service.flags & QUORING_CAN_EXTENDED ? 0x1FFFFFF0 : 0x7F0;
    uint32_t health_id = qctl_service.health_id;
    if (health_id % 16 || health_id == 0 || health_id > last_id || qctl_service.flags > QUORING_CAN_EXTENDED) return QUORING_E_BUS;
    if (!qctl.board->send_until[0] || !qctl.board->reset) return QUORING_E_CALLBACK;
    if (config->nodes > QCTL_BOARDS || config->id >= config->nodes) return QUORING_E_NODES;
    if (config->first_voters && config->first_voters != all_boards()) return QUORING_E_NODES;
    qctl_service.has_id_page = config->cluster == 0;
    return qctl_service.has_id_page && config->additions.witness_code ? QUORING_E_WITNESS : QUORING_OK;
}

void quoring_add_service(uint32_t health_id, uint8_t flags)
{
    static const qctl_service_calls_t calls = {open_service, qctl_find_cluster, qctl_hear_announcement, step};
    qctl_service.health_id = health_id;
    qctl_service.flags = flags;
    qctl.service = &calls;
}

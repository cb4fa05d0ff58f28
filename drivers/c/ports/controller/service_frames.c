/* The frames of the service, which each board sends once a second on all its buses. */
#include "controller_parts.h"

enum { PERIOD_US = QCTL_SECOND };

void qctl_hear_announcement(const quoring_can_frame_t *frame, uint8_t flags)
{
    uint32_t announced;
    int board = flags == qctl.service_flags ? quoring_service_hear(qctl.health_id, frame, &announced) : -1;
    if (board == QUORING_SERVICE_BOARDS) qctl_service.heard_reason = true;
    if (board < 0 || board == QUORING_SERVICE_BOARDS) return;
    qctl_service.peers[board].announced = announced;
    qctl_service.peers[board].is_new = true;
}

void qctl_take_announcements(quoring_service_facts_t *facts)
{
    facts->heard_reason = qctl_service.heard_reason;
    if (facts->heard_reason) qctl_service.heard_reason = false;
    for (uint8_t id = 0; id < qctl.config->nodes; id++) {
        if (!qctl_service.peers[id].is_new) continue;
        qctl_service.peers[id].is_new = false;
        facts->announced[id] = qctl_service.peers[id].announced;
        facts->heard |= (uint8_t)(1u << id);
    }
}

static bool is_due(int kind)
{
    return qctl.now_us >= qctl_earlier(qctl_service.due_us[kind][0], qctl_service.due_us[kind][1]);
}

/* A port refuses a frame that it cannot withdraw in time, as during an erase of several seconds.
 * The election timeout is longer than any such stall. */
static void repeat_on_all_buses(int kind, const quoring_service_frame_t *content)
{
    if (!content->size || !is_due(kind)) return;
    quoring_can_frame_t frame = {.id = content->id, .size = content->size};
    for (uint8_t at = 0; at < content->size; at++) frame.data[at] = content->data[at];
    uint32_t timeout_us = qctl_election_timeout();
    uint64_t end_us = qctl.now_us + (timeout_us > PERIOD_US ? timeout_us : PERIOD_US);
    for (uint8_t bus = 0; bus < QCTL_BUSES; bus++) {
        qctl_repeat(bus, &frame, qctl.service_flags, end_us, PERIOD_US, &qctl_service.due_us[kind][bus]);
    }
}

void qctl_send_service_frames(const quoring_service_orders_t *orders)
{
    if (qctl.node && is_due(QCTL_HEALTH)) {
        quoring_service_frame_t health = {.id = qctl.health_id + qctl.config->id, .size = 8};
        quoring_health(qctl.node, &qctl_service.diagnosis, health.data);
        repeat_on_all_buses(QCTL_HEALTH, &health);
    }
    repeat_on_all_buses(QCTL_REASON, &orders->reason);
    repeat_on_all_buses(QCTL_ANNOUNCEMENT, &orders->announcement);
}

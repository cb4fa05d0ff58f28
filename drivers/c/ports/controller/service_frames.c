/* The frames of the service, which each board sends once a second on all its buses. LINKS.md
 * describes them. */
#include "controller_parts.h"

enum { PERIOD_US = QCTL_SECOND, SILENCE_US = 5 * PERIOD_US / 2 };

/* The first identifier of each kind, from that of the health frames on. A board adds its id. */
enum { ANNOUNCEMENT_OFFSET = -16, HEALTH_OFFSET = 0, REASON_OFFSET = 8 };

enum { REASON_VERSION = 1 };

static void put_word(uint8_t *bytes, uint32_t word)
{
    for (int at = 0; at < 4; at++) bytes[at] = (uint8_t)(word >> 8 * at);
}

static uint32_t get_word(const uint8_t *bytes)
{
    return bytes[0] | (uint32_t)bytes[1] << 8 | (uint32_t)bytes[2] << 16 | (uint32_t)bytes[3] << 24;
}

static void repeat_on_all_buses(int kind, int offset, quoring_can_frame_t *frame)
{
    frame->id = qctl_service.health_id + (uint32_t)offset + qctl.config->id;
    for (uint8_t bus = 0; bus < QCTL_BUSES; bus++) {
        qctl_repeat(bus, frame, qctl_service.flags, qctl.now_us + PERIOD_US, PERIOD_US, &qctl_service.due_us[kind][bus]);
    }
}

/* ---- Announcements --------------------------------------------------------------------------- */

void qctl_announce(uint32_t cluster)
{
    quoring_can_frame_t frame = {.size = 4};
    put_word(frame.data, cluster);
    repeat_on_all_buses(QCTL_ANNOUNCEMENT, ANNOUNCEMENT_OFFSET, &frame);
}

void qctl_hear_announcement(const quoring_can_frame_t *frame, uint8_t flags)
{
    uint32_t board = frame->id - (qctl_service.health_id + (uint32_t)ANNOUNCEMENT_OFFSET);
    if (board >= QCTL_BOARDS || flags != qctl_service.flags || frame->size != 4) return;
    qctl_service.peers[board].cluster = get_word(frame->data);
    qctl_service.peers[board].is_new = true;
}

void qctl_take_announcements(void)
{
    for (qctl_peer_t *peer = qctl_service.peers; peer < qctl_service.peers + qctl.config->nodes; peer++) {
        if (!peer->is_new) continue;
        peer->is_new = false;
        peer->heard_until_us = qctl.now_us + SILENCE_US;
        uint32_t cluster = peer->cluster;
        if (cluster == 0 || cluster == qctl_service.heard_cluster) continue;
        qctl_service.heard_cluster = cluster;
        qctl_service.heard_cluster_us = qctl.now_us;
    }
}

static bool is_heard(uint8_t id) { return qctl.now_us < qctl_service.peers[id].heard_until_us; }

bool qctl_hears_a_board(void)
{
    for (uint8_t id = 0; id < qctl.config->nodes; id++) {
        if (is_heard(id)) return true;
    }
    return false;
}

bool qctl_others_have_no_log(void)
{
    for (uint8_t id = 0; id < qctl.config->nodes; id++) {
        if (id != qctl.config->id && (!is_heard(id) || qctl_service.peers[id].cluster != 0)) return false;
    }
    return true;
}

/* ---- Health ---------------------------------------------------------------------------------- */

static bool is_due(int kind)
{
    return qctl.now_us >= qctl_earlier(qctl_service.due_us[kind][0], qctl_service.due_us[kind][1]);
}

static void send_reason(quoring_reason_t reason)
{
    quoring_can_frame_t frame = {.size = 8, .data = {REASON_VERSION, reason.kind, reason.bus, (uint8_t)-reason.error}};
    put_word(frame.data + 4, reason.id);
    repeat_on_all_buses(QCTL_REASON, REASON_OFFSET, &frame);
}

void qctl_send_health(void)
{
    if (qctl.node && is_due(QCTL_HEALTH)) {
        quoring_can_frame_t frame = {.size = 8};
        quoring_health(qctl.node, &qctl_service.diagnosis, frame.data);
        repeat_on_all_buses(QCTL_HEALTH, HEALTH_OFFSET, &frame);
    }
    if (qctl.reason.kind) send_reason(qctl.reason);
}

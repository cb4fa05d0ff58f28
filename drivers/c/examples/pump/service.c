/* What production and a technician need: the id of the machine, the health frame, the first start,
 * the erasing of a used spare, and the rescue. */
#include <string.h>

#include "pump.h"

enum { ALL_BOARDS = (1 << NODES) - 1 };
enum { ANNOUNCEMENT_US = SECOND, LISTENING_US = 3 * ANNOUNCEMENT_US };
enum { HEALTH_US = SECOND };
enum { NO_LEADER_US = 10 * SECOND }; /* a rescue needs this long without a leader */

/* ---- The id of the cluster ------------------------------------------------------------------- */

/* Returns the id in an inbox, or 0. */
static uint32_t take_id(inbox_t *inbox)
{
    uint8_t data[8];
    uint32_t id = 0;
    if (pump_take(inbox, data)) memcpy(&id, data, sizeof id);
    return id;
}

/* A blank board joins the boards that have a log, and waits while they disagree: one of them is
 * from another machine. In a new machine, it takes the serial number. It then keeps the id, so it
 * starts without the panel, and with another one. */
bool service_knows_cluster(uint64_t now_us)
{
    pump.cluster = load_cluster();
    if (pump.cluster != 0) return true;
    for (uint8_t board = 0; board < NODES; board++) {
        uint32_t id = take_id(&pump.announcements[board]);
        if (id == 0 || id == pump.announced) continue;
        pump.announced = id;
        pump.announced_us = now_us;
    }
    /* The listening begins when the bus is heard, which may be long after the power came. */
    if (pump.announced == 0 && !pump.serial.is_full) pump.announced_us = now_us;
    if (now_us - pump.announced_us < LISTENING_US) return false;
    pump.cluster = pump.announced != 0 ? pump.announced : take_id(&pump.serial);
    return pump.cluster != 0 && store_cluster(pump.cluster) == QUORING_OK;
}

static void announce_cluster(uint64_t now_us)
{
    if (now_us < pump.next_announcement_us) return;
    quoring_can_frame_t frame = {.id = CLUSTER_ID + pump.id, .size = sizeof pump.cluster};
    memcpy(frame.data, &pump.cluster, sizeof pump.cluster);
    if (send_until(&frame, now_us + ANNOUNCEMENT_US) != QUORING_BUSY) pump.next_announcement_us = now_us + ANNOUNCEMENT_US;
}

/* ---- The health frame ------------------------------------------------------------------------ */

static void send_health(uint64_t now_us)
{
    if (now_us < pump.next_health_us) return;
    quoring_can_frame_t frame = {.id = HEALTH_ID + pump.id, .size = 8};
    quoring_health(pump.node, &pump.diagnosis, frame.data);
    if (send_until(&frame, now_us + HEALTH_US) != QUORING_BUSY) pump.next_health_us = now_us + HEALTH_US;
}

/* ---- Repairs --------------------------------------------------------------------------------- */

/* If power fails meanwhile, the node does not start, and the button erases once more. */
static int erase(void *memory, size_t size, const quoring_config_t *config)
{
    int result = quoring_format(memory, size, config);
    return result == QUORING_OK ? store_cluster(0) : result;
}

static int rescue(void *memory, size_t size, const quoring_config_t *config)
{
    return quoring_continue_log(memory, size, config, 1u << pump.id, pump.tag);
}

static bool are_others_heard(void)
{
    for (uint8_t id = 0; id < NODES; id++) {
        quoring_peer_t peer;
        if (id != pump.id && (quoring_peer(pump.node, id, &peer) != QUORING_OK || peer.silence_us > SECOND)) return false;
    }
    return true;
}

/* After a rescue, this board is the only voter. It adds the spares when both are there. */
static void add_spares(const quoring_status_t *status)
{
    bool is_due = status->role == QUORING_LEADER && status->voters != ALL_BOARDS && are_others_heard();
    if (pump_is_over(&pump.adding) && is_due) pump.adding = quoring_set_members(pump.node, ALL_BOARDS, 0);
}

/* ---- The buttons ----------------------------------------------------------------------------- */

/* Returns the buttons once, when they have been held long enough. A button that is down at the
 * start does not count, because one that sticks would repeat its repair at each start. */
static uint8_t held_buttons(uint8_t buttons, uint64_t now_us)
{
    if (buttons == 0) pump.buttons_act_us = now_us + HOLD_US;
    if (pump.buttons_act_us == 0 || now_us < pump.buttons_act_us) return 0;
    pump.buttons_act_us = 0;
    return buttons;
}

repair_t *service_step(uint8_t buttons, uint64_t now_us)
{
    uint8_t held = held_buttons(buttons, now_us);
    if (!pump.node) return held == ERASE_BUTTON ? erase : NULL;

    send_health(now_us);
    quoring_status_t status;
    quoring_status(pump.node, &status);
    if (status.halt) return held == ERASE_BUTTON ? erase : NULL;
    bool has_log = status.last > 0 && !status.is_recovering;
    if (has_log) announce_cluster(now_us);
    add_spares(&status);

    /* The buttons do nothing on a board that works. */
    if (status.leader != QUORING_NO_NODE) {
        pump.leader_seen_us = now_us;
        return NULL;
    }
    if (held == ERASE_BUTTON) return erase;
    if (held != BEGIN_BUTTON || quoring_commission(pump.node) == QUORING_OK) return NULL;
    /* Spares in both other places show that the old cluster is gone, and not merely unplugged. */
    if (!has_log || !are_others_heard() || now_us - pump.leader_seen_us < NO_LEADER_US) return NULL;
    pump.tag = quoring_log_tag(pump.node);
    return rescue;
}

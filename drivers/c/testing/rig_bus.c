/* The CAN bus and its controllers: mailboxes, arbitration, bit time and errors. */
#include "rig.h"

enum { MAILBOXES = 3, MAILBOXES_OF_CLUSTER = 2 };

/* From the standard for CAN. */
enum { ERROR_WEIGHT = 8, PASSIVE_ERRORS = 128, BUS_OFF_ERRORS = 256, RECOVERY_BITS = 128 * 11 };

/* Counts the pause after the frame, and a tenth more for stuff bits. */
static uint64_t duration(const quoring_can_t *can, uint8_t flags, size_t size)
{
    bool is_fd = flags & QUORING_CAN_FD;
    uint64_t nominal_bits = flags & QUORING_CAN_EXTENDED ? 48 : 28;
    uint64_t data_bits = 8 * size + (is_fd ? 36 : 19);
    uint32_t data_rate = is_fd && can->data_bit_rate ? can->data_bit_rate : can->bit_rate;
    uint64_t us = nominal_bits * SECOND / can->bit_rate + data_bits * SECOND / data_rate;
    return us + us / 10;
}

void qrig_empty_mailboxes(port_t *port)
{
    qrig_clear(&port->mailboxes);
    EACH_WIRE(bus, port->station->rig) {
        if (bus->sender == port) bus->sender = NULL;
    }
}

/* A frame stays in its mailbox until another controller acknowledges it. */
static bool is_heard(const port_t *port)
{
    const wire_t *bus = qrig_wire_of(port);
    if (!bus) return false;
    EACH_PORT(other, bus->rig) {
        if (other != port && qrig_wire_of(other) == bus) return true;
    }
    return false;
}

static qrig_frame_t *fill_mailbox(port_t *port, const quoring_can_frame_t *frame, uint8_t flags)
{
    qrig_frame_t *waiting = qrig_push(&port->mailboxes, qrig_board_time(port->station), frame->id, frame->data, frame->size);
    waiting->flags = flags;
    return waiting;
}

/* ---- The frames of the cluster --------------------------------------------------------------- */

static int send_frame(void *context, const quoring_can_frame_t *frame)
{
    port_t *port = context;
    if (port->mailboxes.count >= MAILBOXES_OF_CLUSTER) return QUORING_BUSY;
    fill_mailbox(port, frame, port->wire->can->flags);
    return QUORING_OK;
}

static int receive_frame(void *context, quoring_can_frame_t *frame)
{
    port_t *port = context;
    uint64_t now = qrig_board_time(port->station);
    if (qrig_first_time(&port->inbox) > now) return QUORING_BUSY;
    frame->id = port->inbox.frames[0].can_id;
    frame->size = (uint8_t)qrig_take(&port->inbox, now, frame->data, sizeof frame->data);
    return QUORING_OK;
}

static int bus_state(void *context)
{
    const port_t *port = context;
    if (port->station->rig->now < port->bus_off_end) return QUORING_BUS_OFF;
    return is_heard(port) && port->errors < PASSIVE_ERRORS ? QUORING_BUS_ACTIVE : QUORING_BUS_PASSIVE;
}

quoring_can_t qrig_can_of(port_t *port)
{
    quoring_can_t can = *port->wire->can;
    can.option.size = sizeof can;
    can.is_polled = false;
    can.context = port;
    can.send = send_frame;
    can.receive = receive_frame;
    can.state = bus_state;
    return can;
}

/* ---- The frames of the application ----------------------------------------------------------- */

static uint32_t token_of(const board_t *board)
{
    return quoring_drive_token(board->node, qrig_clock_at(board, qrig_board_time(board)));
}

void qrig_note_lease(board_t *board)
{
    qrig_queue_t *mailboxes = &board->ports[QUORING_FIRST_LINK].mailboxes;
    for (unsigned at = 0; at < mailboxes->count; at++) {
        qrig_frame_t *frame = &mailboxes->frames[at];
        if (frame->token == 0 || frame->token != token_of(board)) continue;
        frame->lease_end = later(frame->lease_end, qrig_time_at(board, quoring_drive_end(board->node)));
    }
}

/* `withdrawal` is a time of the rig, or 0 for never. */
static int send_own_frame(board_t *station, const quoring_can_frame_t *frame, uint8_t flags, uint64_t withdrawal)
{
    if (frame->size > (flags & station->rig->config.can.flags & QUORING_CAN_FD ? 64 : 8)) return QUORING_E_TOO_LARGE;
    port_t *port = &station->ports[QUORING_FIRST_LINK];
    if (port->mailboxes.count == MAILBOXES) return QUORING_BUSY;
    qrig_frame_t *waiting = fill_mailbox(port, frame, flags);
    waiting->withdrawal = withdrawal;
    waiting->token = token_of(station);
    qrig_note_lease(station);
    return QUORING_OK;
}

static bool is_on_can(const board_t *station) { return station && station->is_on && station->rig->config.can.bit_rate; }

int quoring_rig_send(const quoring_can_frame_t *frame, uint8_t flags)
{
    return is_on_can(qrig_entered()) ? send_own_frame(qrig_entered(), frame, flags, 0) : QUORING_E_BUS;
}

int quoring_rig_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    board_t *station = qrig_entered();
    if (!is_on_can(station)) return QUORING_E_BUS;
    uint64_t now_us = qrig_read_clock(station);
    uint64_t frame_us = duration(&station->rig->config.can, flags, frame->size);
    if (end_us <= now_us + frame_us) return QUORING_E_EXPIRED;
    /* A time that is far away would overflow in the conversion. */
    uint64_t end = qrig_time_at(station, earlier(end_us, now_us + UINT32_MAX));
    return send_own_frame(station, frame, flags, end - frame_us);
}

/* Withdraws the frames of a port if that is due, and returns when it is next. */
static uint64_t withdraw(port_t *port)
{
    uint64_t next = NEVER;
    for (unsigned at = 0; at < port->mailboxes.count; at++) {
        uint64_t withdrawal = port->mailboxes.frames[at].withdrawal;
        if (withdrawal) next = earlier(next, withdrawal);
    }
    if (next > port->station->rig->now) return next;
    qrig_empty_mailboxes(port);
    return NEVER;
}

quoring_rig_origin_t quoring_rig_origin(void)
{
    return qrig_entered() ? qrig_entered()->rig->origin : (quoring_rig_origin_t){.sender = QUORING_NO_NODE};
}

static void pass_to_listener(board_t *station, const quoring_can_frame_t *frame, uint8_t flags)
{
    quoring_rig_t *rig = station->rig;
    if (station->is_hung || station->erase_end > rig->now) return;
    qrig_enter(station);
    if (is_device(station)) {
        if (station->device.hear) station->device.hear(station->device.context, frame, flags, qrig_read_clock(station));
    } else if (!station->witness && rig->config.hear) {
        rig->config.hear(rig->config.context, station->id, frame, flags);
    }
}

/* ---- The log of the bus ---------------------------------------------------------------------- */

/* The error frame with which Linux reports a violation of the protocol. */
static const quoring_can_frame_t BUS_ERROR = {.id = 0x20000088, .size = 8};

void quoring_rig_log_bus(quoring_rig_t *rig, FILE *file) { rig->bus_log = file; }

static void log_frame(const wire_t *bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    const quoring_rig_t *rig = bus->rig;
    if (!rig->bus_log) return;
    unsigned long seconds = (unsigned long)(rig->now / SECOND), us = (unsigned long)(rig->now % SECOND);
    fprintf(rig->bus_log, "(%010lu.%06lu) can%u ", seconds, us, bus->number);
    fprintf(rig->bus_log, "%0*lX", flags & QUORING_CAN_EXTENDED ? 8 : 3, (unsigned long)frame->id);
    fputs(flags & QUORING_CAN_FD ? "##1" : "#", rig->bus_log);
    for (unsigned at = 0; at < frame->size; at++) fprintf(rig->bus_log, "%02X", frame->data[at]);
    fputc('\n', rig->bus_log);
}

/* ---- The bus --------------------------------------------------------------------------------- */

/* The lowest rank wins. An identifier of 11 bits competes with the first bits of a longer one. */
static uint32_t rank(const qrig_frame_t *frame)
{
    return frame->flags & QUORING_CAN_EXTENDED ? frame->can_id << 1 | 1 : frame->can_id << 19;
}

static const qrig_frame_t *frame_on_bus(const wire_t *bus) { return &bus->sender->mailboxes.frames[bus->sent_mailbox]; }

/* On a crowded bus, the urgent frames come between each two others. */
static uint64_t time_on_bus(const port_t *port, const wire_t *bus, const qrig_frame_t *frame)
{
    uint64_t us = duration(bus->can, frame->flags, frame->data.size);
    return qrig_has_fault(port, QUORING_LINK_CROWDED) ? CROWDING * us : us;
}

static void offer_frames(port_t *port, wire_t *bus)
{
    uint64_t now = bus->rig->now;
    uint64_t offered = earlier(port->mailboxes.count, bus->can->keeps_order ? 1 : MAILBOXES);
    for (unsigned at = 0; at < offered; at++) {
        const qrig_frame_t *frame = &port->mailboxes.frames[at];
        if (frame->time > now || (bus->sender && rank(frame_on_bus(bus)) <= rank(frame))) continue;
        bus->sender = port;
        bus->sent_mailbox = at;
        bus->frame_end = now + time_on_bus(port, bus, frame);
    }
}

static void arbitrate(wire_t *bus)
{
    EACH_PORT(port, bus->rig) {
        bool can_send = port->mailboxes.count && qrig_wire_of(port) == bus && is_heard(port);
        if (can_send && !qrig_has_fault(port, QUORING_LINK_FLOODED)) offer_frames(port, bus);
    }
}

static void count_error(port_t *port, const wire_t *bus)
{
    quoring_rig_t *rig = bus->rig;
    log_frame(bus, &BUS_ERROR, QUORING_CAN_EXTENDED);
    port->errors += ERROR_WEIGHT;
    if (port->errors < BUS_OFF_ERRORS) return;
    port->errors = 0;
    if (!is_device(port->station)) port->station->next_turn = rig->now;
    port->bus_off_end = rig->now + (uint64_t)RECOVERY_BITS * SECOND / bus->can->bit_rate;
}

/* Returns whether the filter of a port takes a frame for the node. */
static bool is_of_cluster(const port_t *port, uint32_t id, uint8_t flags)
{
    const quoring_can_t *can = port->wire->can;
    return ((flags ^ can->flags) & QUORING_CAN_EXTENDED) == 0 && (id & QUORING_CAN_MASK) == can->first_id;
}

static void deliver(port_t *sender, const wire_t *bus)
{
    quoring_rig_t *rig = bus->rig;
    const qrig_frame_t *sent = &sender->mailboxes.frames[bus->sent_mailbox];
    quoring_can_frame_t frame = {.id = sent->can_id, .size = (uint8_t)sent->data.size};
    memcpy(frame.data, sent->data.bytes, frame.size);
    uint8_t flags = sent->flags;
    uint64_t late = sent->token && rig->now > sent->lease_end ? rig->now - sent->lease_end : 0;
    rig->origin = (quoring_rig_origin_t){sender->station->id, sent->token, rig->now - sent->time, late};
    qrig_drop(&sender->mailboxes, bus->sent_mailbox);
    log_frame(bus, &frame, flags);
    EACH_PORT(receiver, rig) {
        if (receiver == sender || !receiver->wire->can) continue;
        bool is_for_node = is_of_cluster(receiver, frame.id, flags);
        if (is_for_node ? !receiver->station->memory : receiver->wire->number != QUORING_FIRST_LINK) continue;
        for (unsigned copies = qrig_copies_for(receiver, bus); copies > 0; copies--) {
            if (is_for_node) qrig_push(&receiver->inbox, rig->now, frame.id, frame.data, frame.size);
            else pass_to_listener(receiver->station, &frame, flags);
        }
    }
}

/* The bad transceiver of a station is that of its first link. */
static bool has_error(const port_t *port)
{
    if (qrig_has_fault(port, QUORING_LINK_SHORTED)) return true;
    uint8_t percent = port->wire->number == QUORING_FIRST_LINK ? port->station->error_percent : 0;
    return percent && qrig_random(port->station->rig, 100) < percent;
}

static void end_frame(wire_t *bus)
{
    port_t *sender = bus->sender;
    bus->sender = NULL;
    if (qrig_wire_of(sender) != bus || !is_heard(sender)) return;
    if (has_error(sender)) {
        count_error(sender, bus);
        return;
    }
    if (sender->errors) sender->errors--;
    if (!is_device(sender->station)) sender->station->next_turn = bus->rig->now;
    deliver(sender, bus);
}

uint64_t qrig_run_bus(wire_t *bus)
{
    quoring_rig_t *rig = bus->rig;
    if (bus->sender && bus->frame_end <= rig->now) end_frame(bus);
    uint64_t next = NEVER;
    EACH_STATION(station, rig) {
        port_t *port = &station->ports[bus->number];
        next = earlier(next, withdraw(port));
        if (port->bus_off_end > rig->now) next = earlier(next, port->bus_off_end);
    }
    if (!bus->sender) arbitrate(bus);
    return bus->sender ? earlier(next, bus->frame_end) : next;
}

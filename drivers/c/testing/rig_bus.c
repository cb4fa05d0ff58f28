/* The CAN bus and its controllers: mailboxes, arbitration, bit time, and the fate of each frame.
 * rig_errors.c has their error counters. */
#include "rig.h"

enum { MAILBOXES = 3, MAILBOXES_OF_CLUSTER = 2, FOREIGN_BYTES = 8 };

/* Counts the pause after the frame, and a tenth more for stuff bits. */
uint64_t qrig_frame_us(const quoring_can_t *can, uint8_t flags, size_t size)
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
    port->withdrawals++;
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

static int bus_state(void *port) { return qrig_bus_state(port); }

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

static void note_lease(board_t *board, qrig_queue_t *mailboxes)
{
    for (unsigned at = 0; at < mailboxes->count; at++) {
        qrig_frame_t *frame = &mailboxes->frames[at];
        if (frame->token == 0 || frame->token != qrig_token(board)) continue;
        frame->lease_end = later(frame->lease_end, qrig_time_at(board, quoring_drive_end(board->node)));
    }
}

void qrig_note_lease(board_t *board)
{
    for (uint8_t link = 0; link < board->rig->links; link++) note_lease(board, &board->ports[link].mailboxes);
}

/* `withdrawal` is in simulator time, or 0 for never. */
static int send_own_frame(port_t *port, const quoring_can_frame_t *frame, uint8_t flags, uint64_t withdrawal)
{
    if (frame->size > (flags & port->wire->can->flags & QUORING_CAN_FD ? 64 : 8)) return QUORING_E_TOO_LARGE;
    if (port->mailboxes.count == MAILBOXES) return QUORING_BUSY;
    qrig_frame_t *waiting = fill_mailbox(port, frame, flags);
    waiting->withdrawal = withdrawal;
    waiting->token = qrig_token(port->station);
    qrig_note_lease(port->station);
    return QUORING_OK;
}

/* Returns the CAN controller for this bus of the station that runs now, or NULL. */
static port_t *own_port(uint8_t bus)
{
    board_t *station = qrig_entered();
    if (!station || !station->is_on || bus >= MAX_LINKS || !station->rig->wires[bus].can) return NULL;
    return bus == station->bus || qrig_has_second_link(station) ? &station->ports[bus] : NULL;
}

static uint8_t own_bus(void) { return qrig_entered() ? qrig_entered()->bus : QUORING_FIRST_LINK; }

int quoring_rig_send(const quoring_can_frame_t *frame, uint8_t flags)
{
    port_t *port = own_port(own_bus());
    return port ? send_own_frame(port, frame, flags, 0) : QUORING_E_BUS;
}

int quoring_rig_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return quoring_rig_send_on(own_bus(), frame, flags, end_us);
}

int quoring_rig_send_on(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    port_t *port = own_port(bus);
    if (!port) return QUORING_E_BUS;
    uint64_t now_us = qrig_read_clock(port->station);
    uint64_t frame_us = qrig_frame_us(port->wire->can, flags, frame->size);
    if (end_us <= now_us + frame_us) return QUORING_E_EXPIRED;
    bool is_output = port->station->node && end_us == quoring_drive_end(port->station->node);
    if (is_output) qrig_note_output(port->station, (uint64_t)bus << 32 | frame->id, frame->data, earlier(frame->size, sizeof frame->data));
    /* A time that is far away would overflow in the conversion. */
    uint64_t end = qrig_time_at(port->station, earlier(end_us, now_us + UINT32_MAX));
    return send_own_frame(port, frame, flags, end - frame_us);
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

static bool has_listener(const port_t *port)
{
    const board_t *station = port->station;
    return port->wire->number == station->bus || qrig_has_controller(station) || station->rig->config.hear_second;
}

static void pass_to_listener(port_t *port, const quoring_can_frame_t *frame, uint8_t flags)
{
    board_t *station = port->station;
    quoring_rig_t *rig = station->rig;
    uint8_t bus = port->wire->number;
    bool is_in_control = station->control_begin != 0 && station->control_begin <= rig->now;
    bool is_stalled = station->stall_end > rig->now && !is_in_control;
    if (station->is_hung || station->witness || (is_stalled && !(rig->hear_in_stall && qrig_has_controller(station)))) return;
    qrig_enter(station);
    if (is_stalled) {
        rig->hear_in_stall(bus, frame, flags);
    } else if (is_device(station)) {
        if (station->device.hear) station->device.hear(station->device.context, frame, flags, qrig_read_clock(station));
    } else if (qrig_has_controller(station)) {
        rig->controller->hear[bus](frame, flags);
        qrig_wake(station);
    } else if (bus == QUORING_SECOND_LINK) {
        rig->config.hear_second(rig->config.context, station->id, frame, flags);
    } else if (rig->config.hear) {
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
    uint64_t us = qrig_frame_us(bus->can, frame->flags, frame->data.size);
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
        bus->frame_begin = now;
        bus->frame_end = now + time_on_bus(port, bus, frame);
    }
}

static bool wants_to_send(const port_t *port, const wire_t *bus)
{
    return port->mailboxes.count && qrig_wire_of(port) == bus && is_heard(port) && !qrig_has_fault(port, QUORING_LINK_FLOODED);
}

/* A passive controller that has just sent lets all others go first. */
static void arbitrate(wire_t *bus, port_t *last_sender)
{
    port_t *suspended = last_sender && qrig_bus_state(last_sender) != QUORING_BUS_ACTIVE ? last_sender : NULL;
    EACH_PORT(port, bus->rig) {
        if (port != suspended && wants_to_send(port, bus)) offer_frames(port, bus);
    }
    if (suspended && !bus->sender && wants_to_send(suspended, bus)) offer_frames(suspended, bus);
}

/* Lets a controller that nobody hears repeat its frame, and returns when that counts again. */
static uint64_t send_alone(port_t *port)
{
    uint64_t now = port->station->rig->now;
    const qrig_frame_t *frame = &port->mailboxes.frames[0];
    if (frame->time > now) return frame->time;
    if (!qrig_counts_missing_acknowledgement(port) || is_heard(port)) return NEVER;
    if (port->next_attempt <= now) {
        qrig_count_sending(port, FRAME_UNACKNOWLEDGED);
        port->next_attempt = now + qrig_frame_us(port->wire->can, frame->flags, frame->data.size);
    }
    return port->next_attempt;
}

/* Returns whether the filter of a port takes a frame for the node. */
static bool is_of_cluster(const port_t *port, uint32_t id, uint8_t flags)
{
    const quoring_can_t *can = port->wire->can;
    return ((flags ^ can->flags) & QUORING_CAN_EXTENDED) == 0 && (id & QUORING_CAN_MASK) == can->first_id;
}

/* The receivers of a frame, and those of them that have seen an error in it. */
typedef struct {
    port_t *ports[MAX_STATIONS * MAX_LINKS];
    bool has_missed[MAX_STATIONS * MAX_LINKS];
    unsigned count;
} audience_t;

static void deliver(port_t *sender, const wire_t *bus, const audience_t *audience)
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
    for (unsigned at = 0; at < audience->count; at++) {
        port_t *receiver = audience->ports[at];
        if (audience->has_missed[at]) continue;
        bool is_for_node = is_of_cluster(receiver, frame.id, flags);
        if (is_for_node ? !runs_node(receiver->station) : !has_listener(receiver)) continue;
        for (unsigned copies = qrig_copies_for(receiver, bus); copies > 0; copies--) {
            if (is_for_node) qrig_push(&receiver->inbox, rig->now, frame.id, frame.data, frame.size);
            else pass_to_listener(receiver, &frame, flags);
        }
    }
}

/* The bad transceiver or receiver of a board is that of its first link. */
static bool errs(const port_t *port, uint8_t percent)
{
    return percent && port->wire->number == port->station->bus && qrig_random(port->station->rig, 100) < percent;
}

static void gather(audience_t *audience, const port_t *sender, const wire_t *bus)
{
    quoring_rig_t *rig = bus->rig;
    audience->count = 0;
    EACH_PORT(port, rig) {
        if (port->wire == bus && rig->now < port->bus_off_end) qrig_delay_recovery(port, bus->frame_end - bus->frame_begin);
        if (port != sender && qrig_wire_of(port) == bus) audience->ports[audience->count++] = port;
    }
}

/* Decides what becomes of a frame, and lets its receivers count that. */
static frame_fate_t receive(audience_t *audience, const port_t *sender, const wire_t *bus)
{
    bool has_sparks = bus->number == QUORING_FIRST_LINK && bus->frame_begin < bus->rig->sparks_end;
    bool is_bad_for_all = has_sparks || errs(sender, sender->station->error_percent);
    bool is_damaged = is_bad_for_all, is_acknowledged = false;
    for (unsigned at = 0; at < audience->count; at++) {
        port_t *port = audience->ports[at];
        bool errs_alone = !is_bad_for_all && qrig_has_bad_receiver(port->station) && errs(port, port->station->receiver_error_percent);
        audience->has_missed[at] = errs_alone;
        is_acknowledged |= !errs_alone;
        if (errs_alone && qrig_flag_error(port)) is_damaged = true;
    }
    for (unsigned at = 0; at < audience->count; at++) {
        if (is_damaged || audience->has_missed[at]) qrig_count_bad_reception(audience->ports[at]);
        else qrig_count_good_reception(audience->ports[at]);
    }
    return is_damaged ? FRAME_DAMAGED : is_acknowledged ? FRAME_SENT : FRAME_UNACKNOWLEDGED;
}

static void end_frame(wire_t *bus)
{
    port_t *sender = bus->sender;
    bus->sender = NULL;
    if (qrig_wire_of(sender) != bus || !is_heard(sender)) return;
    audience_t audience;
    frame_fate_t fate = FRAME_DAMAGED;
    /* With a short circuit, no bit reaches the others. */
    if (!qrig_has_fault(sender, QUORING_LINK_SHORTED)) {
        gather(&audience, sender, bus);
        fate = receive(&audience, sender, bus);
    }
    qrig_count_sending(sender, fate);
    if (fate != FRAME_SENT) {
        log_frame(bus, &BUS_ERROR, QUORING_CAN_EXTENDED);
        return;
    }
    qrig_wake(sender->station);
    deliver(sender, bus, &audience);
}

/* Lets the foreign frames that have arrived take the bus, and returns whether one still has it.
 * They win each arbitration, so their times follow without an event for each. */
static bool has_foreign_frame(wire_t *bus)
{
    const quoring_rig_t *rig = bus->rig;
    if (!rig->config.foreign_load) return false;
    bus->foreign_end = later(bus->foreign_end, earlier(bus->frame_end, rig->now));
    while (bus->next_foreign <= later(bus->foreign_end, rig->now)) {
        uint64_t frame_us = qrig_frame_us(bus->can, 0, FOREIGN_BYTES);
        bus->foreign_end = later(bus->foreign_end, bus->next_foreign) + frame_us;
        bus->next_foreign += qrig_draw(&bus->foreign_random, 2 * 100 * frame_us / rig->config.foreign_load + 1);
    }
    return bus->foreign_end > rig->now;
}

uint64_t qrig_run_bus(wire_t *bus)
{
    quoring_rig_t *rig = bus->rig;
    port_t *last_sender = bus->sender;
    if (bus->sender && bus->frame_end <= rig->now) end_frame(bus);
    uint64_t next = NEVER;
    bool has_frames = false;
    EACH_STATION(station, rig) {
        port_t *port = &station->ports[bus->number];
        has_frames |= port->mailboxes.count > 0;
        if (port->mailboxes.count) next = earlier(next, withdraw(port));
        if (port->mailboxes.count && port != bus->sender) next = earlier(next, send_alone(port));
        if (port->bus_off_end > rig->now) next = earlier(next, port->bus_off_end);
    }
    if (has_frames && !bus->sender) {
        if (has_foreign_frame(bus)) return earlier(next, bus->foreign_end);
        arbitrate(bus, last_sender);
    }
    return bus->sender ? earlier(next, bus->frame_end) : next;
}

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

static void empty_mailboxes(board_t *station)
{
    qrig_clear(&station->mailboxes);
    if (station->rig->sender == station) station->rig->sender = NULL;
}

void qrig_reset_controller(board_t *station)
{
    empty_mailboxes(station);
    qrig_clear(&station->inbox);
    station->errors = 0;
    station->bus_off_end = 0;
}

/* A frame stays in its mailbox until another controller acknowledges it. */
static bool is_heard(const board_t *station)
{
    EACH_STATION(other, station->rig) {
        if (other != station && qrig_is_connected(other)) return qrig_is_connected(station);
    }
    return false;
}

static qrig_frame_t *fill_mailbox(board_t *station, const quoring_can_frame_t *frame, uint8_t flags)
{
    qrig_frame_t *waiting = qrig_push(&station->mailboxes, qrig_board_time(station), frame->id, frame->data, frame->size);
    waiting->flags = flags;
    return waiting;
}

/* ---- The frames of the cluster --------------------------------------------------------------- */

static int send_frame(void *context, const quoring_can_frame_t *frame)
{
    board_t *board = context;
    if (board->mailboxes.count >= MAILBOXES_OF_CLUSTER) return QUORING_BUSY;
    fill_mailbox(board, frame, board->rig->config.can.flags);
    return QUORING_OK;
}

static int receive_frame(void *context, quoring_can_frame_t *frame)
{
    board_t *board = context;
    if (qrig_first_time(&board->inbox) > qrig_board_time(board)) return QUORING_BUSY;
    frame->id = board->inbox.frames[0].can_id;
    frame->size = (uint8_t)qrig_take(&board->inbox, qrig_board_time(board), frame->data, sizeof frame->data);
    return QUORING_OK;
}

static int bus_state(void *context)
{
    const board_t *board = context;
    if (board->rig->now < board->bus_off_end) return QUORING_BUS_OFF;
    return is_heard(board) && board->errors < PASSIVE_ERRORS ? QUORING_BUS_ACTIVE : QUORING_BUS_PASSIVE;
}

int qrig_connect_can(board_t *board)
{
    quoring_config_t *config = &board->config;
    quoring_can_t can = board->rig->config.can;
    can.option.size = sizeof can;
    can.is_polled = false;
    can.context = board;
    can.send = send_frame;
    can.receive = receive_frame;
    can.state = bus_state;
    return config->key ? quoring_add_sealed_can(config, &can) : quoring_add_can(config, &can);
}

/* ---- The frames of the application ----------------------------------------------------------- */

static uint32_t token_of(const board_t *board)
{
    return quoring_drive_token(board->node, qrig_clock_at(board, qrig_board_time(board)));
}

void qrig_note_lease(board_t *board)
{
    for (unsigned at = 0; at < board->mailboxes.count; at++) {
        qrig_frame_t *frame = &board->mailboxes.frames[at];
        if (frame->token == 0 || frame->token != token_of(board)) continue;
        frame->lease_end = later(frame->lease_end, qrig_time_at(board, quoring_drive_end(board->node)));
    }
}

/* `withdrawal` is a time of the rig, or 0 for never. */
static int send_own_frame(board_t *station, const quoring_can_frame_t *frame, uint8_t flags, uint64_t withdrawal)
{
    if (frame->size > (flags & station->rig->config.can.flags & QUORING_CAN_FD ? 64 : 8)) return QUORING_E_TOO_LARGE;
    if (station->mailboxes.count == MAILBOXES) return QUORING_BUSY;
    qrig_frame_t *waiting = fill_mailbox(station, frame, flags);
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

/* Withdraws the frames of a station if that is due, and returns when it is next. */
static uint64_t withdraw(board_t *station)
{
    uint64_t next = NEVER;
    for (unsigned at = 0; at < station->mailboxes.count; at++) {
        uint64_t withdrawal = station->mailboxes.frames[at].withdrawal;
        if (withdrawal) next = earlier(next, withdrawal);
    }
    if (next > station->rig->now) return next;
    empty_mailboxes(station);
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

static void log_frame(const quoring_rig_t *rig, const quoring_can_frame_t *frame, uint8_t flags)
{
    if (!rig->bus_log) return;
    unsigned long seconds = (unsigned long)(rig->now / SECOND), us = (unsigned long)(rig->now % SECOND);
    fprintf(rig->bus_log, "(%010lu.%06lu) can0 ", seconds, us);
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

static const qrig_frame_t *frame_on_bus(const quoring_rig_t *rig) { return &rig->sender->mailboxes.frames[rig->sent_mailbox]; }

static void arbitrate(quoring_rig_t *rig)
{
    EACH_STATION(station, rig) {
        uint64_t offered = earlier(station->mailboxes.count, rig->config.can.keeps_order ? 1 : MAILBOXES);
        for (unsigned at = 0; at < offered && is_heard(station); at++) {
            const qrig_frame_t *frame = &station->mailboxes.frames[at];
            if (frame->time > rig->now || (rig->sender && rank(frame_on_bus(rig)) <= rank(frame))) continue;
            rig->sender = station;
            rig->sent_mailbox = at;
            rig->frame_end = rig->now + duration(&rig->config.can, frame->flags, frame->data.size);
        }
    }
}

static void count_error(board_t *station)
{
    quoring_rig_t *rig = station->rig;
    log_frame(rig, &BUS_ERROR, QUORING_CAN_EXTENDED);
    station->errors += ERROR_WEIGHT;
    if (station->errors < BUS_OFF_ERRORS) return;
    station->errors = 0;
    if (!is_device(station)) station->next_turn = rig->now;
    station->bus_off_end = rig->now + (uint64_t)RECOVERY_BITS * SECOND / rig->config.can.bit_rate;
}

static void deliver(board_t *sender, unsigned mailbox)
{
    quoring_rig_t *rig = sender->rig;
    const qrig_frame_t *sent = &sender->mailboxes.frames[mailbox];
    quoring_can_frame_t frame = {.id = sent->can_id, .size = (uint8_t)sent->data.size};
    memcpy(frame.data, sent->data.bytes, frame.size);
    uint8_t flags = sent->flags;
    uint64_t late = sent->token && rig->now > sent->lease_end ? rig->now - sent->lease_end : 0;
    rig->origin = (quoring_rig_origin_t){sender->id, sent->token, rig->now - sent->time, late};
    qrig_drop(&sender->mailboxes, mailbox);
    log_frame(rig, &frame, flags);
    bool has_same_format = ((flags ^ rig->config.can.flags) & QUORING_CAN_EXTENDED) == 0;
    bool is_of_cluster = has_same_format && (frame.id & QUORING_CAN_MASK) == rig->config.can.first_id;
    EACH_STATION(receiver, rig) {
        if (receiver == sender || (is_of_cluster && !receiver->memory)) continue;
        for (unsigned copies = qrig_copies_for(receiver); copies > 0; copies--) {
            if (is_of_cluster) qrig_push(&receiver->inbox, rig->now, frame.id, frame.data, frame.size);
            else pass_to_listener(receiver, &frame, flags);
        }
    }
}

static void end_frame(quoring_rig_t *rig)
{
    board_t *sender = rig->sender;
    rig->sender = NULL;
    if (!is_heard(sender)) return;
    if (sender->error_percent && qrig_random(rig, 100) < sender->error_percent) {
        count_error(sender);
        return;
    }
    if (sender->errors) sender->errors--;
    if (!is_device(sender)) sender->next_turn = rig->now;
    deliver(sender, rig->sent_mailbox);
}

uint64_t qrig_run_bus(quoring_rig_t *rig)
{
    if (rig->sender && rig->frame_end <= rig->now) end_frame(rig);
    uint64_t next = NEVER;
    EACH_STATION(station, rig) {
        next = earlier(next, withdraw(station));
        if (station->bus_off_end > rig->now) next = earlier(next, station->bus_off_end);
    }
    if (!rig->sender) arbitrate(rig);
    return rig->sender ? earlier(next, rig->frame_end) : next;
}

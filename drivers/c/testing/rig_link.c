/* What connects the boards: datagrams, or a CAN bus with arbitration and bit time. */
#include "rig.h"

enum { DATAGRAM_US = 200 };

/* A message has many CAN frames, and needs all of them. */
enum { DATAGRAM_LOSS_PERCENT = 20, CAN_LOSS_PERCENT = 3 };

void qrig_drop_frames(board_t *board)
{
    qrig_clear(&board->inbox);
    qrig_clear(&board->mailboxes);
    if (board->rig->sender == board) board->rig->sender = NULL;
}

static bool is_connected(const board_t *board) { return board->memory && !board->chip.has_failed && !board->is_unplugged; }

static bool is_unlucky(quoring_rig_t *rig)
{
    unsigned percent = rig->config.can.bit_rate ? CAN_LOSS_PERCENT : DATAGRAM_LOSS_PERCENT;
    return rig->now < rig->loss_end && qrig_random(rig, 100) < percent;
}

static void deliver(board_t *to, uint64_t time, uint32_t can_id, const void *bytes, size_t size)
{
    if (!is_connected(to) || is_unlucky(to->rig)) return;
    qrig_push(&to->inbox, time, can_id, bytes, size);
    if (is_unlucky(to->rig)) qrig_push(&to->inbox, time, can_id, bytes, size);
}

static size_t receive(void *context, void *bytes, size_t size)
{
    board_t *board = context;
    return qrig_take(&board->inbox, qrig_board_time(board), bytes, size);
}

static int send_datagram(void *context, uint8_t to, const void *bytes, size_t size)
{
    board_t *board = context;
    quoring_rig_t *rig = board->rig;
    uint64_t arrival = qrig_board_time(board) + DATAGRAM_US;
    if (is_unlucky(rig)) arrival += qrig_random(rig, qrig_timeout(rig));
    if (is_connected(board) && to < rig->config.nodes) deliver(&rig->boards[to], arrival, 0, bytes, size);
    return QUORING_OK;
}

/* ---- CAN ------------------------------------------------------------------------------------- */

static int send_on_can(void *context, const quoring_can_frame_t *frame)
{
    board_t *board = context;
    if (board->mailboxes.count == MAILBOXES) return QUORING_BUSY;
    qrig_push(&board->mailboxes, qrig_board_time(board), frame->id, frame->data, frame->size);
    return QUORING_OK;
}

static int receive_on_can(void *context, quoring_can_frame_t *frame)
{
    board_t *board = context;
    if (qrig_first_time(&board->inbox) > qrig_board_time(board)) return QUORING_BUSY;
    frame->id = board->inbox.frames[0].can_id;
    frame->size = (uint8_t)receive(board, frame->data, sizeof frame->data);
    return QUORING_OK;
}

/* A frame stays in its mailbox until another controller acknowledges it. */
static bool is_heard(const board_t *board)
{
    EACH_BOARD(other, board->rig) {
        if (other != board && is_connected(other)) return is_connected(board);
    }
    return false;
}

static int state_of_can(void *context) { return is_heard(context) ? QUORING_BUS_ACTIVE : QUORING_BUS_PASSIVE; }

static const qrig_frame_t *frame_on_bus(const quoring_rig_t *rig) { return &rig->sender->mailboxes.frames[rig->sent_mailbox]; }

/* Counts the pause after the frame, and a tenth more for stuff bits. */
static uint64_t duration(const quoring_can_t *can, const qrig_frame_t *frame)
{
    bool is_fd = can->flags & QUORING_CAN_FD;
    uint64_t nominal_bits = can->flags & QUORING_CAN_EXTENDED ? 48 : 28;
    uint64_t data_bits = 8 * frame->data.size + (is_fd ? 36 : 19);
    uint32_t data_rate = is_fd && can->data_bit_rate ? can->data_bit_rate : can->bit_rate;
    uint64_t us = nominal_bits * SECOND / can->bit_rate + data_bits * SECOND / data_rate;
    return us + us / 10;
}

/* Gives the bus to the lowest identifier that a controller offers. */
static void arbitrate(quoring_rig_t *rig)
{
    EACH_BOARD(board, rig) {
        uint64_t offered = earlier(board->mailboxes.count, rig->config.can.keeps_order ? 1 : MAILBOXES);
        for (unsigned at = 0; at < offered && is_heard(board); at++) {
            const qrig_frame_t *frame = &board->mailboxes.frames[at];
            if (frame->time > rig->now || (rig->sender && frame_on_bus(rig)->can_id <= frame->can_id)) continue;
            rig->sender = board;
            rig->sent_mailbox = at;
            rig->frame_end = rig->now + duration(&rig->config.can, frame);
        }
    }
}

static void end_frame(quoring_rig_t *rig)
{
    const qrig_frame_t *frame = frame_on_bus(rig);
    if (is_heard(rig->sender)) {
        EACH_BOARD(to, rig) {
            if (to != rig->sender) deliver(to, rig->now, frame->can_id, frame->data.bytes, frame->data.size);
        }
        qrig_drop(&rig->sender->mailboxes, rig->sent_mailbox);
        rig->sender->next_turn = rig->now;
    }
    rig->sender = NULL;
}

uint64_t qrig_run_bus(quoring_rig_t *rig)
{
    if (rig->sender && rig->frame_end <= rig->now) end_frame(rig);
    if (!rig->sender) arbitrate(rig);
    return rig->sender ? rig->frame_end : NEVER;
}

int qrig_connect_link(board_t *board)
{
    quoring_config_t *config = &board->config;
    quoring_can_t can = board->rig->config.can;
    if (!can.bit_rate) {
        config->additions.link_code = NULL;
        config->link = (quoring_link_t){.context = board, .send = send_datagram, .receive = receive};
        return QUORING_OK;
    }
    can.option.size = sizeof can;
    can.is_polled = false;
    can.context = board;
    can.send = send_on_can;
    can.receive = receive_on_can;
    can.state = state_of_can;
    return config->key ? quoring_add_sealed_can(config, &can) : quoring_add_can(config, &can);
}

/* What connects the boards: the loss of frames, and the link for datagrams. rig_bus.c has CAN. */
#include "rig.h"

enum { DATAGRAM_US = 200 };

/* A message has many CAN frames, and needs all of them. */
enum { DATAGRAM_LOSS_PERCENT = 20, CAN_LOSS_PERCENT = 3 };

bool qrig_is_connected(const board_t *station)
{
    bool has_power = station->is_on && !station->chip.has_failed;
    return has_power && !station->is_unplugged && station->rig->now >= station->bus_off_end;
}

static bool is_unlucky(quoring_rig_t *rig)
{
    unsigned percent = rig->config.can.bit_rate ? CAN_LOSS_PERCENT : DATAGRAM_LOSS_PERCENT;
    return rig->now < rig->loss_end && qrig_random(rig, 100) < percent;
}

unsigned qrig_copies_for(board_t *station)
{
    if (!qrig_is_connected(station) || is_unlucky(station->rig)) return 0;
    return is_unlucky(station->rig) ? 2 : 1;
}

static size_t receive_datagram(void *context, void *bytes, size_t size)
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
    if (!qrig_is_connected(board) || to >= rig->config.nodes) return QUORING_OK;
    board_t *receiver = &rig->boards[to];
    for (unsigned copies = qrig_copies_for(receiver); copies > 0; copies--) qrig_push(&receiver->inbox, arrival, 0, bytes, size);
    return QUORING_OK;
}

int qrig_connect_link(board_t *board)
{
    if (board->rig->config.can.bit_rate) return qrig_connect_can(board);
    board->config.additions.link_code = NULL;
    board->config.link = (quoring_link_t){.context = board, .send = send_datagram, .receive = receive_datagram};
    return QUORING_OK;
}

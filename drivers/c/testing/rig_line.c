/* An RS-485 line and its UARTs. Frames that overlap destroy each other. */
#include "rig.h"

enum { BITS_OF_A_CHARACTER = 10 };

/* A UART reports the bytes when it has so many, and at the end of a frame. */
enum { CHUNK = 2 };

static uint64_t chunk_us(const wire_t *line) { return (uint64_t)CHUNK * BITS_OF_A_CHARACTER * SECOND / line->baud; }

static size_t read_bytes(void *context, void *bytes, size_t size)
{
    port_t *port = context;
    if (qrig_first_time(&port->inbox) > qrig_board_time(port->station)) return 0;
    bytes_t *chunk = &port->inbox.frames[0].data;
    size_t count = (size_t)earlier(size, chunk->size);
    memcpy(bytes, chunk->bytes, count);
    chunk->size -= count;
    memmove(chunk->bytes, chunk->bytes + count, chunk->size);
    if (chunk->size == 0) qrig_drop(&port->inbox, 0);
    return count;
}

/* The frame waits in the first mailbox while it is sent. */
static int write_bytes(void *context, const void *bytes, size_t size)
{
    port_t *port = context;
    if (port->write_end == 0) {
        port->write_end = qrig_board_time(port->station) + chunk_us(port->wire);
        port->written = 0;
        qrig_push(&port->mailboxes, 0, 0, bytes, size);
    }
    if (port->mailboxes.count) return QUORING_BUSY;
    port->write_end = 0;
    return QUORING_OK;
}

quoring_rs485_t qrig_line_of(port_t *port)
{
    quoring_rs485_t line = port->station->rig->config.second_rs485;
    line.option.size = sizeof line;
    line.context = port;
    line.read = read_bytes;
    line.write = write_bytes;
    return line;
}

static bool is_sending(const port_t *port)
{
    return port->mailboxes.count && qrig_wire_of(port) && port->write_end <= port->wire->rig->now + chunk_us(port->wire);
}

/* A device that floods or crowds the line does not listen first, so it destroys the frames. The
 * other faults are drawn for each frame, at its first chunk. */
static bool is_damaged(const port_t *sender, const port_t *receiver)
{
    quoring_rig_t *rig = sender->wire->rig;
    EACH_BOARD(board, rig) {
        const port_t *other = &board->ports[sender->wire->number];
        if (other != sender && is_sending(other)) return true;
    }
    if (qrig_has_fault(sender, QUORING_LINK_SHORTED) || qrig_has_fault(sender, QUORING_LINK_FLOODED)) return true;
    if (sender->written != 0) return qrig_has_fault(receiver, QUORING_LINK_SHORTED);
    if (qrig_has_fault(sender, QUORING_LINK_CROWDED) && qrig_random(rig, CROWDING) != 0) return true;
    return qrig_copies_for(receiver, sender->wire) == 0;
}

static void send_chunk(port_t *sender)
{
    wire_t *line = sender->wire;
    qrig_frame_t *frame = &sender->mailboxes.frames[0];
    size_t count = (size_t)earlier(CHUNK, frame->data.size - sender->written);
    EACH_BOARD(board, line->rig) {
        port_t *receiver = &board->ports[line->number];
        if (receiver == sender || !runs_node(board) || !qrig_wire_of(sender) || !qrig_wire_of(receiver)) continue;
        static const uint8_t noise[CHUNK] = {0x55, 0x55};
        const uint8_t *bytes = is_damaged(sender, receiver) ? noise : frame->data.bytes + sender->written;
        qrig_push(&receiver->inbox, line->rig->now, 0, bytes, count);
    }
    sender->written += count;
    sender->write_end += chunk_us(line);
    if (sender->written < frame->data.size) return;
    qrig_drop(&sender->mailboxes, 0);
    sender->station->next_turn = line->rig->now;
}

uint64_t qrig_run_line(wire_t *line)
{
    uint64_t next = NEVER;
    EACH_BOARD(board, line->rig) {
        port_t *port = &board->ports[line->number];
        if (port->mailboxes.count && port->write_end <= line->rig->now) send_chunk(port);
        if (port->mailboxes.count) next = earlier(next, port->write_end);
    }
    return next;
}

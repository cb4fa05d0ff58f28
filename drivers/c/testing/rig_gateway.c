/* A gateway or modem as the second link. It keeps the order of the messages for each board, and its
 * large buffer lets it fall behind by seconds. */
#include "rig.h"

enum { BUFFERED_MESSAGES = 2048 };

void qrig_buffer_message(port_t *receiver, uint64_t sent, const void *bytes, size_t size)
{
    quoring_rig_t *rig = receiver->station->rig;
    buffer_t *buffer = &receiver->buffer;
    if (buffer->count == BUFFERED_MESSAGES || !runs_node(receiver->station)) return;
    uint64_t usual_us = rig->config.second_gateway_us;
    uint64_t lag_us = rig->now < rig->lag_end ? rig->lag_us : 0;
    message_t *message = qrig_resize(NULL, sizeof *message + size);
    message->next = NULL;
    message->arrival = sent + usual_us / 2 + qrig_random(rig, usual_us) + lag_us;
    message->size = size;
    memcpy(message->bytes, bytes, size);
    if (buffer->count++ == 0) buffer->first = message;
    else buffer->last->next = message;
    buffer->last = message;
}

static void drop_first(buffer_t *buffer)
{
    message_t *message = buffer->first;
    buffer->first = message->next;
    buffer->count--;
    free(message);
}

size_t qrig_take_message(void *context, void *bytes, size_t size)
{
    port_t *port = context;
    const message_t *message = port->buffer.first;
    if (!message || message->arrival > qrig_board_time(port->station)) return 0;
    size = (size_t)earlier(size, message->size);
    memcpy(bytes, message->bytes, size);
    drop_first(&port->buffer);
    return size;
}

void qrig_clear_buffer(port_t *port)
{
    while (port->buffer.first) drop_first(&port->buffer);
}

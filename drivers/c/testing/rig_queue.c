/* A queue of frames: the inbox of a board, or the mailboxes of its CAN controller. */
#include "rig_parts.h"

#include <stdlib.h>
#include <string.h>

qrig_frame_t *qrig_push(qrig_queue_t *queue, uint64_t time, uint32_t can_id, const void *bytes, size_t size)
{
    if (queue->count == QRIG_QUEUE_FRAMES) return NULL;
    unsigned at = queue->count++;
    for (; at > 0 && queue->frames[at - 1].time > time; at--) queue->frames[at] = queue->frames[at - 1];
    queue->frames[at] = (qrig_frame_t){.time = time, .can_id = can_id};
    qrig_copy(&queue->frames[at].data, bytes, size);
    return &queue->frames[at];
}

void qrig_drop(qrig_queue_t *queue, unsigned at)
{
    free(queue->frames[at].data.bytes);
    queue->count--;
    memmove(&queue->frames[at], &queue->frames[at + 1], (queue->count - at) * sizeof(qrig_frame_t));
}

void qrig_clear(qrig_queue_t *queue)
{
    while (queue->count) qrig_drop(queue, 0);
}

uint64_t qrig_first_time(const qrig_queue_t *queue) { return queue->count ? queue->frames[0].time : UINT64_MAX; }

size_t qrig_take(qrig_queue_t *queue, uint64_t now, void *bytes, size_t size)
{
    if (qrig_first_time(queue) > now) return 0;
    const bytes_t *data = &queue->frames[0].data;
    if (data->size < size) size = data->size;
    memcpy(bytes, data->bytes, size);
    qrig_drop(queue, 0);
    return size;
}

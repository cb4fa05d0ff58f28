/* The board of 0.1.2 with a second CAN bus. Both buses share its standard input and output: the
 * second one has the next 32 identifiers, which released boards ignore. */
#include "quoring_links.h"

enum { IDENTIFIERS = 32, QUEUE = 1024 };

typedef struct {
    quoring_can_frame_t frames[QUEUE];
    unsigned taken, arrived;
} queue_t;

static quoring_can_t first;
static queue_t queues[2];

static int receive_from(void *context, quoring_can_frame_t *frame)
{
    queue_t *own = context;
    while (first.receive(first.context, frame) == QUORING_OK) {
        queue_t *queue = &queues[frame->id >= first.first_id + IDENTIFIERS];
        if (queue->arrived - queue->taken < QUEUE) queue->frames[queue->arrived++ % QUEUE] = *frame;
    }
    if (own->taken == own->arrived) return QUORING_BUSY;
    *frame = own->frames[own->taken++ % QUEUE];
    return QUORING_OK;
}

static int add_two_buses(quoring_config_t *config, const quoring_can_t *can)
{
    static quoring_links_t links;
    quoring_can_t bus = first = *can;
    bus.receive = receive_from;
    bus.context = &queues[0];
    quoring_add_can(config, &bus);
    bus.context = &queues[1];
    bus.first_id += IDENTIFIERS;
    return (config->key ? quoring_add_second_sealed_can : quoring_add_second_can)(config, &links, &bus);
}

#define quoring_add_can add_two_buses
#define quoring_add_sealed_can add_two_buses
#undef QUORING_MEMORY_OF
#define QUORING_MEMORY_OF(name, bytes) \
    quoring_word_t name[((bytes) + QUORING_CAN_BYTES(NODES, FRAME) + QUORING_LINKS_BYTES) / sizeof(quoring_word_t) + 1]
#include "0.1.2/c/board.c"

/* Two CAN buses with 500 kbit/s for the boards of world.h. Each controller holds one frame to send.
 * Most tests use only the first bus. */
#ifndef CAN_BUS_H
#define CAN_BUS_H

#include <string.h>

#include "quoring_can.h"
#include "world.h"

enum { FIRST_ID = 0x680, FRAME_US = 260, QUEUE = 16 };

typedef struct {
    quoring_can_frame_t outgoing, received[QUEUE];
    bool is_full;
    unsigned first, count;
    int state;
    int refusal; /* if it is not 0, the result of `send` */
} controller_t;

typedef struct {
    controller_t controllers[BOARDS];
    unsigned long frames;
    quoring_can_frame_t longest;
} bus_t;

static bus_t bus, second_bus;

static int can_send(void *context, const quoring_can_frame_t *frame)
{
    controller_t *controller = context;
    if (controller->refusal != 0) return controller->refusal;
    if (controller->is_full) return QUORING_BUSY;
    controller->outgoing = *frame;
    controller->is_full = true;
    return 0;
}

static int can_receive(void *context, quoring_can_frame_t *frame)
{
    controller_t *controller = context;
    if (controller->count == 0) return QUORING_BUSY;
    *frame = controller->received[controller->first++ % QUEUE];
    controller->count--;
    return 0;
}

static int can_state(void *context) { return ((controller_t *)context)->state; }

/* Resets the controller of a board, and returns its usual settings. */
static quoring_can_t can_on(bus_t *wire, int id)
{
    quoring_can_t can = {.option.size = sizeof can, .first_id = FIRST_ID, .bit_rate = 500000, .keeps_order = true,
                         .send = can_send, .receive = can_receive, .state = can_state};
    can.context = memset(&wire->controllers[id], 0, sizeof(controller_t));
    return can;
}

static quoring_can_t can_of(int id) { return can_on(&bus, id); }

static void broadcast(bus_t *wire, const quoring_can_frame_t *frame, const controller_t *sender)
{
    for (int id = 0; id < BOARDS; id++) {
        controller_t *to = &wire->controllers[id];
        if (to == sender || to->count == QUEUE || to->state == QUORING_BUS_OFF) continue;
        to->received[(to->first + to->count++) % QUEUE] = *frame;
        world.boards[id].next_poll = 0;
    }
}

static void carry_frame(bus_t *wire)
{
    controller_t *winner = NULL;
    for (controller_t *each = wire->controllers; each < wire->controllers + BOARDS; each++) {
        if (!each->is_full || each->state == QUORING_BUS_OFF) continue;
        if (!winner || each->outgoing.id < winner->outgoing.id) winner = each;
    }
    if (!winner) return;
    winner->is_full = false;
    wire->frames++;
    if (winner->outgoing.size > wire->longest.size) wire->longest = winner->outgoing;
    broadcast(wire, &winner->outgoing, winner);
}

static void run_bus(uint64_t us)
{
    for (uint64_t end = world.now + us; world.now < end;) {
        run(FRAME_US);
        carry_frame(&bus);
        carry_frame(&second_bus);
    }
}

#endif

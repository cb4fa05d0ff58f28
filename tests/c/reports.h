/* What the boards of world.h say about themselves. */
#ifndef REPORTS_H
#define REPORTS_H

#include <string.h>

#include "world.h"

static inline const char *sentence_of(board_t *board)
{
    static char text[256];
    EXPECT(quoring_waits_for(board->node, text, sizeof text), QUORING_OK);
    return text;
}

static inline uint32_t counter_of(board_t *board, const char *name)
{
    quoring_counter_t counter;
    for (uint32_t number = 0;; number++) {
        EXPECT(quoring_counter(board->node, number, &counter), QUORING_OK);
        if (strcmp(counter.name, name) == 0) return counter.count;
    }
}

static inline bool has_event(board_t *board, uint8_t type)
{
    quoring_event_t event;
    while (quoring_event(board->node, &event) == QUORING_OK) {
        if (event.type == type) return true;
    }
    return false;
}

#endif

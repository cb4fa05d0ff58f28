/* The board of `board.c`, which also understands the line `transfer ID`. */
#include <stdio.h>

#include "quoring.h"

static unsigned successor = QUORING_NO_NODE;

static char *read_line(char *line, int size, FILE *file)
{
    if (!fgets(line, size, file)) return NULL;
    sscanf(line, "transfer %u", &successor);
    return line;
}

static uint64_t transfer_and_poll(quoring_t *node)
{
    if (successor != QUORING_NO_NODE) quoring_forget(node, quoring_transfer(node, (uint8_t)successor));
    successor = QUORING_NO_NODE;
    return quoring_poll(node);
}

#define fgets read_line
#define quoring_poll transfer_and_poll
#include "board.c"

/* Random numbers and memory for all files of the simulator. */
#include "rig_parts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* This is SplitMix64, so that neighboring seeds give unrelated runs. */
uint32_t qrig_draw(uint64_t *state, uint64_t limit)
{
    uint64_t mixed = *state += 0x9E3779B97F4A7C15u;
    mixed = (mixed ^ mixed >> 30) * 0xBF58476D1CE4E5B9u;
    mixed = (mixed ^ mixed >> 27) * 0x94D049BB133111EBu;
    return (uint32_t)((mixed ^ mixed >> 31) % limit);
}

void qrig_exit(const char *sentence)
{
    fprintf(stderr, "%s\n", sentence);
    exit(EXIT_FAILURE);
}

void *qrig_resize(void *memory, size_t size)
{
    memory = realloc(memory, size ? size : 1);
    if (!memory) qrig_exit("The simulator is out of memory: use more seeds and shorter runs.");
    return memory;
}

void qrig_copy(bytes_t *to, const void *bytes, size_t size)
{
    if (!to->bytes || to->size != size) to->bytes = qrig_resize(to->bytes, size);
    to->size = size;
    if (size) memcpy(to->bytes, bytes, size);
}

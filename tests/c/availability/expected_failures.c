/* The runs of the long check that meet a known limit of drivers/guide/known-limits.md. Read the trace of
 * a run before you add it, and add its limit to that page if it is missing there. */
#include "availability.h"

/* These are rows of the table in "A takeover is late, or gaps are frequent". */
#define DEAF_LEADER "a board that misses or destroys most frames leads"
#define TWO_MARGINAL_BOARDS "two boards keep failing and coming back"

static const excuse_t EXCUSES[] = {
    {573, 'C', DEAF_LEADER},
    {754, 'B', DEAF_LEADER},
    {807, 'C', DEAF_LEADER},
    {834, 'D', TWO_MARGINAL_BOARDS},
};

const excuse_t *excuse_of(uint64_t seed)
{
    for (size_t at = 0; at < sizeof EXCUSES / sizeof *EXCUSES; at++) {
        if (EXCUSES[at].seed == seed) return &EXCUSES[at];
    }
    return NULL;
}

/* The seeds of the long run that hit a known limit of drivers/guide/rare-limits.md. Read a run's
 * trace before you add its seed, and add its limit to that page if it is missing. */
#include "availability.h"

/* These are rows of the table in "Slow failover or frequent gaps". */
#define DEAF_LEADER "a board that misses or destroys most frames leads"
#define DEAF_WITH_WITNESS "a board that misses most frames has the vote of the witness"
#define TWO_MARGINAL_BOARDS "two boards keep failing and returning"

static const expected_failure_t EXPECTED_FAILURES[] = {
    {754, 'B', DEAF_LEADER},
    {807, 'C', DEAF_WITH_WITNESS},
    {834, 'D', TWO_MARGINAL_BOARDS},
};

const expected_failure_t *expected_failure_of(uint64_t seed)
{
    for (size_t at = 0; at < sizeof EXPECTED_FAILURES / sizeof *EXPECTED_FAILURES; at++) {
        const expected_failure_t *expected = &EXPECTED_FAILURES[at];
        if (expected->seed == seed) return expected;
    }
    return NULL;
}

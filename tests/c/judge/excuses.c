/* The runs of the long check that meet a known limit of drivers/guide/limits.md. Read the trace of
 * a run before you add it, and add its limit to that page if it is missing there. */
#include "judge.h"

/* These are rows of the table in "A takeover is late, or gaps are frequent". */
#define DEAF_BESIDE_WITNESS "beside a witness, the leader has a bad receiver, and has just got the witness's vote"
#define DEAF_LEADER "a board that misses or destroys most frames leads"
#define TWO_MARGINAL_BOARDS "two boards keep failing and coming back"

/* This one is in "The output is not driven, or not updated". */
#define THREE_PAGES "the log has only three pages, and erases several in a row"

static const excuse_t EXCUSES[] = {
    {499, 'C', DEAF_LEADER},
    {558, 'C', DEAF_BESIDE_WITNESS},
    {638, 'B', THREE_PAGES},
    {744, 'C', DEAF_BESIDE_WITNESS},
    {807, 'C', DEAF_BESIDE_WITNESS},
    {834, 'D', TWO_MARGINAL_BOARDS},
    {890, 'C', DEAF_BESIDE_WITNESS},
};

const excuse_t *excuse_of(uint64_t seed)
{
    for (size_t at = 0; at < sizeof EXCUSES / sizeof *EXCUSES; at++) {
        if (EXCUSES[at].seed == seed) return &EXCUSES[at];
    }
    return NULL;
}

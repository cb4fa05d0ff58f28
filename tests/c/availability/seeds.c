/* Runs a range of seeds, judges each run by the rules of run.c, and prints a table. */
#include "availability.h"

/* The table has a row for each kind of fault, and then these. */
enum { SEVERAL = KINDS, MIXED, ALL, ROWS };

typedef struct {
    unsigned runs, failed, broken[RULES];
    double time, off, needless_off; /* in election timeouts, so that all chips weigh the same */
} row_t;

/* Returns whether a run passes, given its expected failure or NULL. Prints a known limit that the
 * run has hit, or that an expected failure did not occur. */
static bool passes(const quoring_rig_verdict_t *verdict, const expected_failure_t *expected)
{
    if (!expected) return !verdict->broken;
    bool is_as_expected = verdict->broken == RULE(expected->rule) && !(verdict->broken & GUARANTEES);
    if (is_as_expected) printf("  This is a known limit: %s.\n", expected->limit);
    if (!verdict->broken) printf("  This run no longer fails. Delete it from tests/c/availability/expected_failures.c.\n");
    return is_as_expected;
}

static void add_run(row_t *row, const quoring_rig_verdict_t *verdict)
{
    row->runs++;
    row->failed += verdict->broken != 0;
    for (int rule = 0; rule < RULES; rule++) row->broken[rule] += verdict->broken >> rule & 1;
    row->time += (double)quoring_rig_time_us(machine.rig) / machine.chip->timeout_us;
    row->off += (double)verdict->off_us / machine.chip->timeout_us;
    row->needless_off += (double)verdict->needless_off_us / machine.chip->timeout_us;
}

static void print_row(const char *name, const row_t *row)
{
    printf("| %-15s | %4u | %7u | %5.2f | %10.2f |", name, row->runs, row->failed, 100 * row->off / row->time,
           100 * row->needless_off / row->time);
    for (int rule = 0; rule < RULES; rule++) {
        if (row->broken[rule]) printf(" %c: %u", 'A' + rule, row->broken[rule]);
    }
    printf(" |\n");
}

static void print_table(const row_t rows[ROWS])
{
    static const char *const names[] = {"two or three", "mixed versions", "all"};
    printf("| fault           | runs | failing | %% off | %% needless | broken rules |\n");
    printf("|-----------------|-----:|--------:|------:|-----------:|--------------|\n");
    for (int at = 0; at < ROWS; at++) {
        if (rows[at].runs) print_row(at < KINDS ? name_of((kind_t)at) : names[at - KINDS], &rows[at]);
    }
}

bool run_seeds(void (*draw)(uint64_t seed), uint64_t first, uint64_t count, FILE *trace)
{
    bool all_pass = true;
    row_t rows[ROWS] = {{0}};
    if (count == 0) {
        fprintf(stderr, "nothing has run: there are no seeds\n");
        return false;
    }
    for (uint64_t seed = first; seed - first < count; seed++) {
        draw_seed(seed, draw);
        quoring_rig_verdict_t verdict = run(seed, trace);
        /* With health frames, a seed gives another run. */
        const expected_failure_t *expected = machine.is_watched ? NULL : expected_failure_of(seed);
        if (verdict.broken || expected || trace) print_run(seed, &verdict);
        all_pass &= passes(&verdict, expected);
        add_run(&rows[machine.is_mixed ? MIXED : (int)only_fault()], &verdict);
        add_run(&rows[ALL], &verdict);
    }
    quoring_rig_free(machine.rig);
    if (!trace) print_table(rows);
    return all_pass;
}

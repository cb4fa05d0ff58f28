/* The availability test of firmware with its own main loop. run.c has the rules.
 *
 * A run that breaks a rule makes the exit code 1, unless expected_failures.c lists its seed.
 *
 * `tests/c/check` builds and runs it, and says how to choose seeds and libraries.
 * usage: availability FOLDER FIRST COUNT, or availability FOLDER SEED trace|bus
 *
 * With `bus`, the trace also has a log of the buses with health frames, for `watch.py`. */
#include <stdlib.h>
#include <string.h>

#include "availability.h"
#include "rig_parts.h"

/* The table has a row for each kind of fault, and then these. */
enum { SEVERAL = KINDS, MIXED, ALL, ROWS };

typedef struct {
    unsigned runs, failed, broken[RULES];
    double time, off, needless_off; /* in election timeouts, so that all chips weigh the same */
} row_t;

static bool is_watched;

/* ---- One run --------------------------------------------------------------------------------- */

static void draw_run(uint64_t seed)
{
    uint64_t stream = draw_machine(seed);
    draw_faults(&stream, KINDS_OF_OWN_LOOP);
    machine.is_watched = is_watched;
    /* A node of 0.1.2 has no health frames, and only 0.1.5 and later derive timeouts. */
    if (is_watched || machine.has_separate_bank) return;
    /* A restarted node of 0.1.3 halts at its own late messages, whatever its peers do. */
    if (qrig_draw(&stream, 10) == 0 && !has_fault(LAGGING_GATEWAY)) mix_libraries(&stream);
}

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

/* ---- The table ------------------------------------------------------------------------------- */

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

int main(int count, char **words)
{
    if (count != 4) {
        fprintf(stderr, "usage: availability FOLDER FIRST COUNT, or availability FOLDER SEED trace|bus\n");
        return 2;
    }
    find_libraries_in(words[1]);
    is_watched = strcmp(words[3], "bus") == 0;
    FILE *trace = is_watched || strcmp(words[3], "trace") == 0 ? stdout : NULL;
    uint64_t first = strtoull(words[2], NULL, 10), seeds = trace ? 1 : strtoull(words[3], NULL, 10);
    bool is_like_0_1_2 = quoring_version() < 103 || getenv("LIKE_0_1_2");
    /* With another library or with health frames, a seed gives another run. */
    const char *library = getenv("LIBRARY");
    bool has_expected_failures = !is_watched && !(library && library[0]);
    bool has_failed = false;
    row_t rows[ROWS] = {{0}};
    for (uint64_t seed = first; seed - first < seeds; seed++) {
        draw_seed(seed, draw_run);
        if (is_like_0_1_2 && needs_more_than_0_1_2()) continue;
        quoring_rig_verdict_t verdict = run(seed, trace);
        const expected_failure_t *expected = has_expected_failures ? expected_failure_of(seed) : NULL;
        if (verdict.broken || expected || trace) print_run(seed, &verdict);
        has_failed |= !passes(&verdict, expected);
        add_run(&rows[machine.is_mixed ? MIXED : (int)only_fault()], &verdict);
        add_run(&rows[ALL], &verdict);
    }
    quoring_rig_free(machine.rig);
    if (!rows[ALL].runs) {
        fprintf(stderr, "nothing has run: there are no seeds, or 0.1.2 lacks what their machines need\n");
        return 2;
    }
    if (!trace) print_table(rows);
    if (!trace && rows[ALL].failed) printf("To see a run: SEEDS='NUMBER trace' tests/c/check availability\n");
    return has_failed;
}

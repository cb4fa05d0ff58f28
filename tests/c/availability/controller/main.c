/* The availability test of the controller. `tests/c/check` links it once with today's controller
 * and library, and once with those of 0.1.4.
 * usage: PROGRAM FIRST COUNT, or PROGRAM SEED trace
 *
 * For compare.py, it prints these fields for each seed, with tabs between them: the fault, whether
 * it breaks a rule, whether it breaks a guarantee, the number of output gaps, the downtime, the
 * time without an active node in which a board could have driven, and the run in words. The times
 * are microseconds for a timeout of 0.5 s. */
#include <stdlib.h>
#include <string.h>

#include "../availability.h"

static unsigned long long unscaled(uint64_t us) { return us * MS / (scaled(SECOND) / MS); }

static void print_figures(const quoring_rig_verdict_t *verdict)
{
    printf("%s\t%d\t%d\t%u\t%llu\t%llu\t", only_fault() == KINDS ? "two or three" : name_of(only_fault()), verdict->broken != 0,
           (verdict->broken & GUARANTEES) != 0, downtime.gaps, unscaled(downtime.us), unscaled(verdict->needless_off_us));
}

int main(int count, char **words)
{
    if (count != 3) {
        fprintf(stderr, "usage: %s FIRST COUNT, or %s SEED trace\n", words[0], words[0]);
        return 2;
    }
    FILE *trace = strcmp(words[2], "trace") == 0 ? stdout : NULL;
    uint64_t first = strtoull(words[1], NULL, 10), seeds = trace ? 1 : strtoull(words[2], NULL, 10);
    for (uint64_t seed = first; seed - first < seeds; seed++) {
        draw_seed(seed, draw_product);
        quoring_rig_verdict_t verdict = run(seed, trace);
        if (!trace) print_figures(&verdict);
        print_run(seed, &verdict);
    }
    quoring_rig_free(machine.rig);
    return 0;
}

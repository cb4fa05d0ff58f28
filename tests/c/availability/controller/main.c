/* The availability test of the controller. `tests/c/check` links it once with today's C controller
 * and library, and once with those of 0.1.5. The Rust controller is always today's.
 * usage: PROGRAM BOARDS FIRST COUNT, or PROGRAM BOARDS SEED trace
 *
 * BOARDS is `c`, `rust`, `mixed`, or `c-like-rust` for C boards in the machines of the last two.
 *
 * For compare.py, it prints these fields for each seed, with tabs between them: the fault, whether
 * the machine was adapted to Rust, whether it breaks a rule, whether it breaks a guarantee, the
 * number of output gaps, the downtime, the time without an active node in which a board could have
 * driven, and the run in words. The times are microseconds for a timeout of 0.5 s. */
#include <stdlib.h>
#include <string.h>

#include "../availability.h"

static unsigned long long unscaled(uint64_t us) { return us * MS / (scaled(SECOND) / MS); }

static void print_figures(const quoring_rig_verdict_t *verdict)
{
    printf("%s\t%d\t%d\t%d\t%u\t%llu\t%llu\t", only_fault() == KINDS ? "two or three" : name_of(only_fault()), machine.is_adapted,
           verdict->broken != 0, (verdict->broken & GUARANTEES) != 0, downtime.gaps, unscaled(downtime.us),
           unscaled(verdict->needless_off_us));
}

static bool choose_boards(const char *name)
{
    static const char *const NAMES[] = {"c", "c-like-rust", "rust", "mixed"};
    while (boards < MIXED_BOARDS && strcmp(name, NAMES[boards]) != 0) boards++;
    return strcmp(name, NAMES[boards]) == 0;
}

int main(int count, char **words)
{
    if (count != 4 || !choose_boards(words[1])) {
        fprintf(stderr, "usage: %s c|c-like-rust|rust|mixed FIRST COUNT, or with SEED trace\n", words[0]);
        return 2;
    }
    FILE *trace = strcmp(words[3], "trace") == 0 ? stdout : NULL;
    uint64_t first = strtoull(words[2], NULL, 10), seeds = trace ? 1 : strtoull(words[3], NULL, 10);
    for (uint64_t seed = first; seed - first < seeds; seed++) {
        draw_seed(seed, draw_product);
        quoring_rig_verdict_t verdict = run(seed, trace);
        if (!trace) print_figures(&verdict);
        print_run(seed, &verdict);
    }
    quoring_rig_free(machine.rig);
    return 0;
}

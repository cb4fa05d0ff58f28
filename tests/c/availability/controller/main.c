/* The availability test of the controller. run.c has the rules.
 *
 * A run that breaks a rule makes the exit code 1, unless expected_failures.c lists its seed.
 *
 * usage: controller BOARDS FIRST COUNT, or controller BOARDS SEED trace
 *
 * BOARDS is `c`, `rust` or `mixed`. */
#include <stdlib.h>
#include <string.h>

#include "../availability.h"

static bool choose_boards(const char *name)
{
    static const char *const NAMES[] = {"c", "rust", "mixed"};
    while (boards < MIXED_BOARDS && strcmp(name, NAMES[boards]) != 0) boards++;
    return strcmp(name, NAMES[boards]) == 0;
}

int main(int count, char **words)
{
    if (count != 4 || !choose_boards(words[1])) {
        fprintf(stderr, "usage: %s c|rust|mixed FIRST COUNT, or with SEED trace\n", words[0]);
        return 2;
    }
    FILE *trace = strcmp(words[3], "trace") == 0 ? stdout : NULL;
    uint64_t first = strtoull(words[2], NULL, 10), seeds = trace ? 1 : strtoull(words[3], NULL, 10);
    bool all_pass = run_seeds(words[1], draw_product, first, seeds, trace);
    if (trace) return !all_pass;
    printf("%s: the actuator has seen %u output gaps, of %.1f s in total\n", words[1], downtime.gaps, (double)downtime.us / SECOND);
    if (!all_pass) printf("To see a run: BOARDS=%s SEEDS='NUMBER trace' tests/c/check controller_availability\n", words[1]);
    return !all_pass;
}

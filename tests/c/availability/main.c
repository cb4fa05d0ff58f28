/* The availability test of firmware with its own main loop. run.c has the rules.
 *
 * A run that breaks a rule makes the exit code 1, unless expected_failures.c lists its seed.
 *
 * `tests/c/check` builds and runs it, and says how to choose seeds.
 * usage: availability FOLDER FIRST COUNT, or availability FOLDER SEED trace|bus
 *
 * With `bus`, the trace also has a log of the buses with health frames, for `watch.py`. */
#include <stdlib.h>
#include <string.h>

#include "availability.h"
#include "rig_parts.h"

static bool is_watched;

static void draw_run(uint64_t seed)
{
    uint64_t stream = draw_machine(seed);
    draw_faults(&stream);
    machine.is_watched = is_watched;
    if (is_watched || machine.has_separate_bank) return;
    if (qrig_draw(&stream, 10) == 0) mix_libraries(&stream);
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
    if (run_seeds(draw_run, first, seeds, trace)) return 0;
    if (!trace) printf("To see a run: SEEDS='NUMBER trace' tests/c/check availability\n");
    return 1;
}

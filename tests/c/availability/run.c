/* One run of the availability test. A seed draws a machine and its troubles, and the oracle of the
 * rig judges the run by the rules A to F of quoring_test.h. This file adds two rules:
 *
 *  G. The actuator gets no frame after the end of its lease, or after one with a higher token.
 *  H. The rig finds nothing else, such as states that differ. */
#include "availability.h"

quoring_rig_verdict_t run(uint64_t seed, FILE *trace)
{
    build_machine(seed, trace);
    quoring_rig_t *rig = machine.rig;
    const char *stop = start_machine();
    if (!stop && machine.last_driver == QUORING_NO_NODE) {
        return (quoring_rig_verdict_t){.failure = "nobody drives after the first start", .broken = RULE('H')};
    }
    uint64_t takeover_us = machine.has_witness ? machine.chip->takeover_with_witness_us : machine.chip->takeover_us;
    if (trace) fprintf(trace, "%8.3f  the timeout is %lu us\n", (double)calm_start_us() / SECOND, (unsigned long)machine.chip->timeout_us);
    quoring_rig_judge(rig, takeover_us, machine.preferred, trace);
    stop = suffer_troubles();
    quoring_rig_verdict_t verdict = quoring_rig_verdict(rig);
    if (stop && !(verdict.broken & (RULE('A') | RULE('E')))) verdict.broken |= RULE('H');
    if (machine.sends_frames && (machine.bad_frames || !machine.good_frames)) verdict.broken |= RULE('G');
    if (machine.is_mixed) verdict.broken &= GUARANTEES;
    verdict.failure = stop;
    return verdict;
}

static void print_verdict(const quoring_rig_verdict_t *verdict)
{
    printf("%u gaps, %.1f s off; %s", verdict->gaps, (double)verdict->needless_off_us / SECOND, verdict->broken ? "fails " : "holds");
    for (char rule = 'A'; rule < 'A' + RULES; rule++) {
        if (verdict->broken & RULE(rule)) putchar(rule);
    }
    if (verdict->failure) printf("\n  %s", verdict->failure);
}

void print_run(uint64_t seed, const quoring_rig_verdict_t *verdict)
{
    printf("seed %llu: ", (unsigned long long)seed);
    print_machine();
    printf("; ");
    print_troubles();
    printf("; ");
    print_verdict(verdict);
    printf("\n");
    fflush(stdout);
}

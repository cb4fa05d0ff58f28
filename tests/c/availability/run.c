/* One run of the availability test. A seed draws a machine and its faults, and the simulator's
 * availability checker applies the rules A to F of quoring_test.h. This file adds two rules:
 *
 *  G. The actuator gets no frame after its lease ends, or after one with a higher fencing token.
 *  H. The simulator finds nothing else, such as states that differ. */
#include "availability.h"

quoring_rig_verdict_t run(uint64_t seed, FILE *trace)
{
    build_machine(seed, trace);
    quoring_rig_t *rig = machine.rig;
    const char *stop = quoring_rig_run(rig, calm_start_us(), 0);
    if (!stop && machine.last_active == QUORING_NO_NODE) {
        return (quoring_rig_verdict_t){.failure = "nobody drives after the first start", .broken = RULE('H')};
    }
    uint64_t failover_us = machine.has_witness ? machine.chip->failover_with_witness_us : machine.chip->failover_us;
    if (trace) fprintf(trace, "%8.3f  the timeout is %lu us\n", (double)calm_start_us() / SECOND, (unsigned long)machine.chip->timeout_us);
    quoring_rig_judge(rig, failover_us, machine.preferred, trace);
    stop = run_faults();
    quoring_rig_verdict_t verdict = quoring_rig_verdict(rig);
    if (stop && !(verdict.broken & (RULE('A') | RULE('E')))) verdict.broken |= RULE('H');
    if (machine.sends_frames && (machine.bad_frames || !machine.good_frames)) verdict.broken |= RULE('G');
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
    print_faults();
    printf("; ");
    print_verdict(verdict);
    printf("\n");
    fflush(stdout);
}

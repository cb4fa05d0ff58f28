/* Measures one configuration of three controllers in virtual time. `benches/failover.sh` builds it.
 * usage: PROGRAM [NAME=NUMBER...]
 *
 * It prints the head and one row of each of three tables. */
#include "failover.h"

enum { HOUR_SECONDS = 3600 };

options_t options = {
    .kbit = 500, .load = 2, .background = 1, .erase = 22 * MS, .word = 82, .rated_erase = 24500, .rated_write = 2700,
    .processor = 100, .commands = 10, .runs = 1000, .handovers = 100, .seconds = 600, .rest = 62, .seed = 1,
};

static const struct {
    const char *name;
    uint32_t *value;
    const char *meaning;
} OPTIONS[] = {
    {"kbit", &options.kbit, "the bit rate, in kbit/s"},
    {"data_kbit", &options.data_kbit, "the data bit rate of CAN FD; 0 for classic CAN"},
    {"foreign", &options.foreign, "the percentage of the bus that other devices take, besides sensor and actuator"},
    {"load", &options.load, "`bus_load` for quoring_derive_timeouts()"},
    {"share", &options.share, "the cluster's share of the bus; 0 for the default"},
    {"timeout", &options.timeout, "the election timeout, in ms; 0 to derive it"},
    {"heartbeat", &options.heartbeat, "the heartbeat interval, in us; 0 for the one that goes with the timeout"},
    {"background", &options.background, "1 for a log in a separate bank, 0 for an erase that stalls the chip"},
    {"erase", &options.erase, "the time of an erase, in us"},
    {"word", &options.word, "the time to write 8 bytes, in us"},
    {"rated_erase", &options.rated_erase, "`erase_us` for quoring_derive_timeouts()"},
    {"rated_write", &options.rated_write, "`write_us` for quoring_derive_timeouts()"},
    {"processor", &options.processor, "the processor time of a cycle, in us"},
    {"commands", &options.commands, "commands per second"},
    {"runs", &options.runs, "the number of power losses"},
    {"handovers", &options.handovers, "the number of planned handovers"},
    {"seconds", &options.seconds, "the time without faults"},
    {"rest", &options.rest, "election timeouts before each switchover; a penalty lasts for 60"},
    {"seed", &options.seed, "of the simulator"},
    {"trace", &options.trace, "lists all switchovers, and shows the events and frames of the one with this number"},
    {"check", &options.check, "1 fails for a gap above the reported one, or for a gap without a fault"},
};
enum { OPTION_COUNT = sizeof OPTIONS / sizeof *OPTIONS };

static bool set_option(const char *word)
{
    for (int at = 0; at < OPTION_COUNT; at++) {
        size_t length = strlen(OPTIONS[at].name);
        if (strncmp(word, OPTIONS[at].name, length) != 0 || word[length] != '=') continue;
        char *end;
        *OPTIONS[at].value = (uint32_t)strtoul(word + length + 1, &end, 10);
        return end > word + length + 1 && !*end;
    }
    return false;
}

static int print_usage(void)
{
    fprintf(stderr, "Each argument is NAME=NUMBER:\n");
    for (int at = 0; at < OPTION_COUNT; at++) {
        fprintf(stderr, "  %-12s %6lu  %s\n", OPTIONS[at].name, (unsigned long)*OPTIONS[at].value, OPTIONS[at].meaning);
    }
    return 2;
}

static void print_ms(double ms) { printf(ms < 20 ? " %.1f ms |" : " %.0f ms |", ms); }

static void print_gaps(const switchover_t *failover, const switchover_t *handover, unsigned gaps, double idle_load)
{
    const quoring_config_t *config = &machine.rig->boards[0].config;
    puts(" timeout | heartbeat | power losses | failover, median | failover, worst | reported longest gap |"
         " handover, median | handover, worst | handovers given up | time without faults | gaps in that time | idle load |");
    print_ms((double)config->election_timeout_us / MS);
    print_ms((double)(config->heartbeat_us ? config->heartbeat_us : config->election_timeout_us / 10) / MS);
    printf(" %lu |", (unsigned long)options.runs);
    print_ms(failover->gap.median_ms);
    print_ms(failover->gap.worst_ms);
    if (machine.longest_gap_us) print_ms((double)machine.longest_gap_us / MS);
    else printf(" |");
    print_ms(handover->gap.median_ms);
    print_ms(handover->gap.worst_ms);
    printf(" %u of %lu |", handover->given_up, (unsigned long)options.handovers);
    if (options.seconds < HOUR_SECONDS) printf(" %.3g min |", options.seconds / 60.0);
    else printf(" %.3g h |", (double)options.seconds / HOUR_SECONDS);
    printf(" %u | %.1f %% |\n", gaps, idle_load);
}

static void print_phases(const char *head, const switchover_t *switchover, int first)
{
    puts(head);
    for (int step = first; step < STEPS; step++) {
        /* The successor of a handover has no pre-vote, so that phase is empty. */
        if (first != PIN_OFF || step != VOTE) print_ms(switchover->phases[step].median_ms);
    }
    print_ms(switchover->frame_gap.worst_ms);
    putchar('\n');
}

int main(int count, char **words)
{
    for (int at = 1; at < count; at++) {
        if (!set_option(words[at])) return print_usage();
    }
    switchover_t failover = measure_failovers(), handover = measure_handovers();
    unsigned gaps = count_needless_gaps();
    print_gaps(&failover, &handover, gaps, measure_idle_load());
    print_phases(" detection | pre-vote | vote | first commit | first lease | first output frame | gap until that frame, worst |",
                 &failover, PRE_VOTE);
    print_phases(" old pin still on | successor is told | vote | first commit | first lease | first output frame |"
                 " gap until that frame, worst |", &handover, PIN_OFF);
    if (options.check) {
        require(gaps == 0, "the output has a gap without a fault");
        require(!machine.longest_gap_us || failover.gap.worst_ms * MS <= machine.longest_gap_us, "a failover exceeds the reported gap");
        require(2 * handover.gap.median_ms < failover.gap.median_ms, "a handover is hardly faster than a failover");
    }
    quoring_rig_free(machine.rig);
    return 0;
}

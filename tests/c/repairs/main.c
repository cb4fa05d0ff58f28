#include "repairs.h"

static const char USAGE[] = "usage: repairs c|rust|mixed FIRST_SEED COUNT, repairs c|rust|mixed SEED trace, or repairs directed [trace]";

/* From this seed on, a machine has a key, a second bus or a witness, in all seven combinations. */
enum { EQUIPPED_SEEDS = 1000000 };

static bool never(uint8_t id) { return (void)id, false; }
static bool always(uint8_t id) { return (void)id, true; }

/* The chip decides, so that a board keeps its firmware on the shelf. */
static bool by_chip(uint8_t id) { return rig->boards[id].chip_id & 1; }

/* A third of the shelves begin with the boards of another machine. */
static void run(uint64_t seed, FILE *trace)
{
    unsigned extras = seed < EQUIPPED_SEEDS ? 0 : 1 + seed % 7;
    equipment = (equipment_t){.has_key = extras & 1, .has_second_bus = extras & 2, .has_witness = extras & 4};
    uint8_t nodes = seed % 8 == 0 && !equipment.has_witness ? 5 : 3;
    clear_shelf();
    if (seed % 3 == 0) {
        new_machine(~seed, nodes);
        commission();
        fill_shelf();
    }
    new_machine(seed, nodes);
    rig->trace = trace;
    work_carelessly(seed);
    repair_by_the_book();
}

static void show_boards(void)
{
    EACH_PLACE(id) {
        char text[256] = "It is the witness.";
        const quoring_status_t *status = &rig->boards[id].status;
        quoring_rig_node(rig, id);
        if (!is_witness(id)) rig->controller->waits_for(text, sizeof text);
        printf("board %u in %s: lineage %u, term %lu, last entry %lu, voters %lx. %s\n", id,
               runs_rust(id) ? "Rust" : "C", truth.places[id].flash.lineage,
               (unsigned long)status->term, (unsigned long)status->last, (unsigned long)status->voters, text);
    }
}

/* Returns whether all runs have passed. */
static bool search(uint64_t first, uint64_t seeds, FILE *trace)
{
    unsigned long failed = 0, expected_failures = 0;
    for (uint64_t seed = first; seed < first + seeds; seed++) {
        run(seed, trace);
        if (trace) show_boards();
        if (!rig->failure[0]) continue;
        bool is_expected = truth.limit && (strstr(rig->failure, "a second cluster") || strstr(rig->failure, "at once"));
        if (trace || !is_expected) printf("%s\n", rig->failure);
        fflush(stdout);
        expected_failures += is_expected;
        failed += !is_expected;
    }
    printf("%lu runs, %lu failed, %lu ended at the known limit that a majority of used boards goes on as a second cluster\n",
           (unsigned long)seeds, failed, expected_failures);
    printf("%lu commands, %lu commissions, %lu erases (%lu cut), %lu rescues (%lu cut, %lu lost what the survivor lacked)\n",
           counts.commands, counts.commissions, counts.erases, counts.cut_erases, counts.rescues, counts.cut_rescues,
           counts.lossy_rescues);
    printf("%lu spares had copied a part of a log before its rescue, and needed ERASE\n", counts.stuck_spares);
    printf("%lu spares were not blank to the survivor, and needed ERASE before the rescue\n", counts.unheard_spares);
    printf("%lu machines had lost a board while the spares were added, and needed another rescue\n", counts.stuck_changes);
    if (first + seeds > EQUIPPED_SEEDS) {
        printf("%lu machines with a witness had lost their leader's log or a majority, and needed a new commission\n", counts.lost_machines);
    }
    return failed == 0;
}

int main(int count, char **words)
{
    const char *mode = count > 1 ? words[1] : "";
    FILE *trace = strcmp(words[count - 1], "trace") == 0 ? stdout : NULL;
    if (strcmp(mode, "c") == 0) is_rust = never;
    if (strcmp(mode, "rust") == 0) is_rust = always;
    if (strcmp(mode, "mixed") == 0) is_rust = by_chip;
    if (is_rust ? count != 4 : strcmp(mode, "directed") != 0) qrig_exit(USAGE);
    bool has_passed = is_rust ? search(strtoull(words[2], NULL, 10), trace ? 1 : strtoull(words[3], NULL, 10), trace)
                              : test_mixed_machines(trace);
    if (trace && strcmp(mode, "directed") == 0) show_boards();
    clear_shelf();
    quoring_rig_free(rig);
    return !has_passed;
}

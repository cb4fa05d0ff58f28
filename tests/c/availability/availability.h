/* Shared declarations of the availability test. Times are simulated microseconds. */
#ifndef AVAILABILITY_H
#define AVAILABILITY_H

#include "quoring_test.h"

#define NEVER UINT64_MAX

enum { MS = 1000, SECOND = 1000 * MS };
enum { MAX_BOARDS = 5, WITNESS = 2 };
enum { ACTUATOR_ID = 0x202, HEALTH_ID = 0x330 };
enum { BETWEEN_FRAMES_US = 100 * MS }; /* scaled */

/* From this seed on, the chip is an STM32G4 with the log in a separate bank and derived timeouts.
 * Otherwise, such a seed draws what the seed that is lower by this number does. */
enum { SEPARATE_BANK_SEEDS = 1000000 };

/* ---- libraries.c ----------------------------------------------------------------------------- */

typedef enum { TESTED, RELEASED, LIBRARIES } library_t;

extern const char *const LIBRARY_NAMES[LIBRARIES];

/* Names the folder with the file NAME.so of each library, which is loaded at its first use. */
void find_libraries_in(const char *folder);
/* Lets a board run this library. Call it before any other function for its start. */
void use_library(uint8_t id, library_t library);

/* ---- machine.c ------------------------------------------------------------------------------- */

typedef enum { ONE_BUS, TWO_BUSES, BUS_AND_GATEWAY } links_t;

typedef struct {
    const char *name;
    uint32_t erase_us; /* 0 for FRAM */
    uint32_t page_size, word_size;
    uint16_t log_pages;
    uint32_t snapshot_after;
    uint32_t timeout_us;
    uint32_t failover_us, failover_with_witness_us;
} chip_t;

typedef struct {
    /* What a seed draws. */
    const chip_t *chip;
    bool has_separate_bank, has_busy_bus;
    uint8_t boards;
    bool has_witness;
    links_t links;
    uint8_t preferred; /* or QUORING_NO_NODE */
    bool sets_fitness, applies_slowly, has_key;
    bool sends_frames; /* to an actuator on the bus */
    bool is_mixed;
    library_t libraries[MAX_BOARDS]; /* until each board is updated */
    bool is_watched;                 /* the boards send health frames, and the trace has the bus */

    /* What happens in a run. */
    quoring_rig_t *rig;
    FILE *trace;         /* or NULL */
    uint8_t last_active; /* or QUORING_NO_NODE */
    bool sees_failed_sensor[MAX_BOARDS];
    bool is_actuator_broken;
    bool is_updated[MAX_BOARDS];
    unsigned long good_frames, bad_frames;
} machine_t;

extern machine_t machine;

/* Calls `draw`, which must begin with draw_machine(). Derives the timeouts for a separate bank. */
void draw_seed(uint64_t seed, void (*draw)(uint64_t seed));
/* Returns the stream of random numbers for the rest of the draw. */
uint64_t draw_machine(uint64_t seed);
void build_machine(uint64_t seed, FILE *trace);
void print_machine(void);
/* Converts a time for a timeout of 0.5 s, so that each chip gets the same faults, measured in
 * timeouts. */
uint64_t scaled(uint64_t us);
uint64_t cycle_us(void);
bool one_in(uint64_t *stream, unsigned count);
bool passes_checks(uint8_t id);
/* Returns true once for each command that the active node should submit. */
bool is_command_due(void);
void trace_events(uint8_t id, quoring_t *node);
void hear_in_actuator(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us);

/* ---- own_loop.c ------------------------------------------------------------------------------ */

/* Returns a simulator with the variables and devices of the firmware. */
quoring_rig_t *new_rig(quoring_rig_config_t *config);
void boot_firmware(uint8_t id, quoring_config_t *config);
void print_firmware(void);
/* Lets some boards run the last release, but not all. */
void mix_libraries(uint64_t *stream);

/* ---- faults.c -------------------------------------------------------------------------------- */

typedef enum {
    NONE, DIES, RESETS, BROWNS_OUT, STALLS, OWN_SENSOR, LOOSE_PLUG, BAD_SENDER, BAD_RECEIVER, SPARKS, SHORTED_BUS,
    SHARED_SENSOR, BROKEN_ACTUATOR, LAGGING_GATEWAY, UPDATES, KINDS
} kind_t;

/* Draws the faults of a run, and adds to the machine what they need. */
void draw_faults(uint64_t *stream);
/* Returns the only fault of the run, or KINDS if it has several. */
kind_t only_fault(void);
const char *name_of(kind_t kind);
void print_faults(void);
/* Returns the end of the fault-free startup phase. */
uint64_t calm_start_us(void);
/* Runs the simulator through all faults. Returns NULL, or the failure that has stopped it. */
const char *run_faults(void);

/* ---- run.c ----------------------------------------------------------------------------------- */

#define RULE(letter) (1u << ((letter) - 'A'))

enum { RULES = 8 };

/* No expected failure may break these rules. */
enum { GUARANTEES = RULE('A') | RULE('E') | RULE('G') | RULE('H') };

/* Builds the machine that was drawn, and runs it through its faults. */
quoring_rig_verdict_t run(uint64_t seed, FILE *trace);
void print_run(uint64_t seed, const quoring_rig_verdict_t *verdict);

/* ---- seeds.c --------------------------------------------------------------------------------- */

/* Prints each run that breaks a rule, and a table. Returns whether all of them pass. */
bool run_seeds(void (*draw)(uint64_t seed), uint64_t first, uint64_t count, FILE *trace);

/* ---- expected_failures.c --------------------------------------------------------------------- */

typedef struct {
    uint64_t seed;
    char rule;         /* the only one that the run may break */
    const char *limit; /* the known limit, in words */
} expected_failure_t;

/* Returns NULL if the seed is expected to pass. */
const expected_failure_t *expected_failure_of(uint64_t seed);

#endif

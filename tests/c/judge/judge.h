/* What the files of the judge share. Times are microseconds of the rig. */
#ifndef JUDGE_H
#define JUDGE_H

#include "libraries.h"
#include "quoring_test.h"

#define NEVER UINT64_MAX

enum { MS = 1000, SECOND = 1000 * MS };
enum { MAX_BOARDS = 5, WITNESS = 2 };

/* ---- machine.c ------------------------------------------------------------------------------- */

typedef enum { ONE_BUS, TWO_BUSES, BUS_AND_GATEWAY } links_t;

typedef struct {
    const char *name;
    uint32_t erase_us; /* 0 for FRAM */
    uint32_t page_size, word_size;
    uint16_t log_pages;
    uint32_t snapshot_after;
    uint32_t timeout_us;
    uint32_t takeover_us, takeover_with_witness_us;
} chip_t;

typedef struct {
    /* What a seed draws. */
    const chip_t *chip;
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
    uint8_t last_driver; /* or QUORING_NO_NODE */
    bool sees_failed_sensor[MAX_BOARDS];
    bool is_actuator_broken;
    bool is_updated[MAX_BOARDS];
    unsigned long good_frames, bad_frames;
} machine_t;

extern machine_t machine;

void draw_machine(uint64_t *stream);
/* Lets some boards run releases, but not all. */
void mix_libraries(uint64_t *stream);
bool needs_more_than_0_1_2(void);
void build_machine(uint64_t seed, FILE *trace);
void print_machine(void);
/* Converts a time for a timeout of 0.5 s, so that each chip meets the same troubles in timeouts. */
uint64_t scaled(uint64_t us);
uint64_t cycle_us(void);

/* ---- troubles.c ------------------------------------------------------------------------------ */

typedef enum {
    NONE, DIES, RESETS, BROWNS_OUT, STALLS, OWN_SENSOR, LOOSE_PLUG, BAD_SENDER, BAD_RECEIVER, SPARKS, SHORTED_BUS,
    SHARED_SENSOR, BROKEN_ACTUATOR, LAGGING_GATEWAY, UPDATES, KINDS
} kind_t;

/* Draws the troubles of a run, and adds to the machine what they need. */
void draw_troubles(uint64_t *stream);
/* Returns the only trouble of the run, or KINDS if it has several. */
kind_t only_trouble(void);
bool has_trouble(kind_t kind);
const char *name_of(kind_t kind);
void print_troubles(void);
/* Returns the time before which no trouble comes. */
uint64_t calm_start_us(void);
/* Runs the rig through all troubles. Returns NULL, or the failure that has stopped it. */
const char *suffer_troubles(void);

/* ---- excuses.c ------------------------------------------------------------------------------- */

typedef struct {
    uint64_t seed;
    char rule;         /* the only one that the run may break */
    const char *limit; /* the known limit, in words */
} excuse_t;

/* Returns NULL if the seed has no excuse. */
const excuse_t *excuse_of(uint64_t seed);

#endif

/* What the files of the failover benchmark share. Times are microseconds of the simulator. The
 * benchmark looks into the simulator's boards, because quoring_rig_node() would wake them. */
#ifndef FAILOVER_H
#define FAILOVER_H

#include "rig.h"

enum { BOARDS = 3, SENSOR_ID = 0x180, ACTUATOR_ID = 0x202, OUTPUT_PERIOD_US = 50 * MS };

/* main.c describes each of them. */
typedef struct {
    uint32_t kbit, data_kbit, foreign, load, share, timeout, heartbeat;
    uint32_t background, erase, word, rated_erase, rated_write, processor, commands;
    uint32_t runs, handovers, seconds, rest, seed, trace, check;
} options_t;

extern options_t options;

/* ---- machine.c ------------------------------------------------------------------------------- */

typedef struct {
    quoring_rig_t *rig;
    uint32_t longest_gap_us; /* from quoring_derive_timeouts(); 0 if the timeout was given */
    bool has_commands;
    bool is_tracing;
    unsigned erases;

    /* What the actuator has received. */
    uint8_t last_sender;
    uint64_t last_frame_us;
    unsigned late_frames; /* that came more than two periods after the one before */
} machine_t;

extern machine_t machine;

/* Builds and commissions a machine in the place of the last one. */
void start_machine(void);
void pass_time(uint64_t us);
void request_handover(uint8_t id);
/* Ends the program unless the condition holds. */
void require(bool condition, const char *failure);

/* ---- measure.c ------------------------------------------------------------------------------- */

/* The steps from a power loss or a request to the new board's first output frame. A handover has
 * no pre-vote, and a board without power has no lease to give up. */
enum { PIN_OFF, PRE_VOTE, VOTE, LEADER, COMMIT, PIN_ON, FRAME, STEPS };

typedef struct {
    double median_ms, worst_ms;
} spread_t;

typedef struct {
    spread_t phases[STEPS]; /* from the step before */
    spread_t gap;           /* from PIN_OFF to PIN_ON */
    spread_t frame_gap;     /* from PIN_OFF to FRAME */
    unsigned given_up;      /* the old board has taken the output back. These gaps count, too */
} switchover_t;

switchover_t measure_failovers(void);
switchover_t measure_handovers(void);
/* Returns how often the pin has gone off, plus how often the output frames have paused. */
unsigned count_needless_gaps(void);
/* Returns the percentage of the bus that the cluster and its service take without commands. */
double measure_idle_load(void);

#endif

/* The availability checker's internals. rig_truth.c tracks which boards could drive, and
 * rig_oracle.c checks the cluster against that. A time is NEVER while its condition is false. */
#ifndef QUORING_RIG_ORACLE_H
#define QUORING_RIG_ORACLE_H

#include "rig.h"

/* After so many election timeouts, an earlier fault explains no new gap. */
enum { SETTLING_TIMEOUTS = 2 };

/* The ground truth about a board, whatever its node believes. */
typedef struct {
    uint64_t sound_since; /* it runs and is connected */
    uint64_t good_since;  /* it has also caught up */
    uint64_t fit_since;   /* it is a node whose sensors work, and it is not marginal */
    uint32_t harm;        /* its own QUORING_FAULT_... bits that can justify a gap */
    uint32_t new_harm;    /* those that have begun since the previous look */
    uint32_t expected;    /* the faults that keep coming back */
    unsigned starts;
    bool is_marginal;
    bool is_unfit;        /* as the test has said */
    bool may_lead_alone;  /* beside a witness: it lacks no command that only the other node has */
} board_truth_t;

typedef struct {
    quoring_rig_t *rig;
    board_truth_t boards[MAX_BOARDS];
    uint32_t shared_harm, new_shared_harm; /* the same as above, for faults of the whole machine */
    bool are_all_unfit;                    /* as the test has said */
    bool has_witness;
    bool has_lagged; /* a gateway that has fallen behind once is no substitute for the first link */
} truth_t;

/* Treats the boards that are healthy now as if they always were. */
void qrig_begin_truth(truth_t *truth, quoring_rig_t *rig);
void qrig_learn_truth(truth_t *truth);
/* Returns whether a majority has been good for so long, and one of its boards healthy. That must be
 * the board `only`, unless it is NULL. */
bool qrig_could_drive(const truth_t *truth, const board_t *only, uint64_t us);

#endif

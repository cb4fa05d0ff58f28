/* Cluster time, and a deadline in the replicated state. Never start a timer in `apply`: it runs
 * again for old commands after a restart. The guide's time-and-timers.md lists the guarantees. */
#ifndef QUORING_TIME_H
#define QUORING_TIME_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

#define QUORING_NEVER UINT64_MAX
#define QUORING_TIME_BYTES 0 /* to add to the memory */

typedef struct {
    quoring_option_t option;
    /* Both get the context of `app`, and both are NULL if you need only quoring_entry(). `deadline`
     * returns the earliest deadline in the state, in cluster time; QUORING_NEVER or 0 for none. */
    uint64_t (*deadline)(void *context);
    /* Changes the state as `apply` does, at the same entry on all nodes. It must remove the
     * deadline, or set a later one. Without a majority it is not called, so it is not a safety
     * function: an output also needs quoring_local_deadline(). */
    void (*on_deadline)(void *context, uint64_t time_us);
    /* With a `deadline`, set one of these two. `local_deadline` returns the field of the state that
     * quoring_local_deadline() follows, never the earlier of two: each new value counts as just
     * set. It costs one read per heartbeat interval. */
    bool without_local_deadline;
    uint64_t (*local_deadline)(void *context);
} quoring_time_t;

/* Gives each entry a `time_us`: see quoring_entry(). Cluster time starts when all members are
 * running with this addition. From then on, firmware without it halts with QUORING_E_FIRMWARE. */
int quoring_add_time(quoring_config_t *config, const quoring_time_t *time);

/* Returns `local_deadline` by this board's clock, as of the last poll. It is never late, and
 * usually early by up to a heartbeat interval. It is 0 if there is none, or if it was set before
 * this node had caught up after its start. Such a board yields the output to one whose timer runs.
 *
 * For the one-shot timer of an output, take the earlier of this and quoring_drive_end(). Do not
 * call it from an interrupt. For several timed outputs, the controller has quoring_timer_t. */
uint64_t quoring_local_deadline(const quoring_t *node);

/* Returns the cluster time at the board's time `now_us`; 0 until it has started, and in `apply`.
 * Use it to show a remaining time, but not to end an output: it pauses while all boards are off. It
 * is an estimate, which can step back a little when the leader changes. */
uint64_t quoring_cluster_time(const quoring_t *node, uint64_t now_us);

#ifdef __cplusplus
}
#endif
#endif

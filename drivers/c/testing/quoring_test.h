/* The C simulator (`quoring_rig`): deterministic simulation on the host. It runs your `apply` and
 * your control loop on virtual boards, in virtual time, and injects faults derived from a seed. See
 * the guide's testing-in-c.md.
 *
 * In CMake, link quoring::rig. Otherwise, compile rig*.c with your test, and for a controller also
 * the `controller` folders here and in `ports`. Use one simulator at a time, from one thread.
 *
 * The simulator avoids the known limits. By default, each erase blocks its board, and writes take
 * no time. Reads never take time, so it cannot show that a start outlasts your watchdog. Four
 * checks can miss a fault:
 *  - A variable that you forgot to name is detected only if it changes a state or a response.
 *  - Bytes that `apply` changes outside of the state fail a run only if a state, a response or an
 *    output visibly depends on them. Otherwise they may be statistics, and cause a warning.
 *  - A pointer that is equal on all boards is recognized only by its high address, as is usual on
 *    64-bit Linux.
 *  - A timer that a reset restarts is found only if it runs for at most 30 seconds, and if the
 *    state stays the same without `operate`.
 */
#ifndef QUORING_TEST_H
#define QUORING_TEST_H

#include <stdio.h>

#include "quoring_links.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct quoring_rig quoring_rig_t;

enum { QUORING_OLD_FIRMWARE, QUORING_NEW_FIRMWARE }; /* all boards start with the old one */

/* Zero-initialize it. Only `size`, `nodes` and `boot` are required. No callback may block. A test
 * that uses the controller omits the fields marked "own loop". */
typedef struct {
    size_t size;         /* sizeof(quoring_rig_config_t) */
    uint64_t seed;       /* the same seed gives the same run */
    uint8_t nodes;       /* the number of boards, 1 to 8, including the witness */
    quoring_can_t can;   /* your settings without the callbacks; `bit_rate` 0 for datagrams */
    uint32_t erase_us;   /* the time to erase a page; 0 for 20 ms */
    uint32_t cycle_us;   /* own loop: the longest time between two calls of `step`; 0 for 10 ms */
    uint32_t operate_us; /* the mean time between two calls of `operate`; 0 for 200 ms */
    void *context;       /* passed to the callbacks */

    /* Runs at each power-on, and fills in `app` and your settings. `config` already has `size`,
     * `nodes`, a clock, typical flash sizes, and an `id` that must not change. Afterward, the
     * simulator installs its own clock, flash, links, `chip_id` and `random`, and a small
     * `snapshot_after` in place of 0. After quoring_add_witness(), it starts that board as the
     * witness, which gets none of the other callbacks. */
    void (*boot)(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config);
    /* Runs after each quoring_start(), before the first poll. */
    void (*started)(void *context, uint8_t id, quoring_t *node);
    /* Own loop: runs one cycle, after each poll. Returns the time until which this board drives the
     * shared output, by its own clock; 0 for not at all. */
    uint64_t (*step)(void *context, uint8_t id, quoring_t *node, uint64_t now_us);
    /* Acts as the operator of the machine on some board: presses a button, or submits a command. */
    void (*operate)(void *context, uint8_t id, quoring_t *node, uint32_t random);
    /* Own loop: receives each non-cluster CAN frame, like a port's listener. */
    void (*hear)(void *context, uint8_t id, const quoring_can_frame_t *frame, uint8_t flags);
    /* Own loop: for firmware that waits for something before it starts its node. After a power-on,
     * it runs in each cycle until it returns true, and `boot` follows. Meanwhile, `hear` runs. */
    bool (*is_ready)(void *context, uint8_t id, uint64_t now_us);

    /* For a second link, fill in one of these as you did `can`. With a key, CAN has short
     * authentication tags unless the other link is RS-485. */
    quoring_can_t second_can;
    quoring_rs485_t second_rs485;
    bool is_second_link_new; /* the old firmware has only the first link */
    /* Or the typical delay of a gateway or modem, which keeps the order and can fall behind. With a
     * key, the nodes get it as their first link, so that CAN has short tags. */
    uint64_t second_gateway_us;

    /* A board that halts or does not start fails the run, unless this is set. The end of a test
     * still needs all boards, and the availability checker still applies rule E. */
    bool goes_on_after_halt;
    /* Own loop: like `hear`, for `second_can`. */
    void (*hear_second)(void *context, uint8_t id, const quoring_can_frame_t *frame, uint8_t flags);

    /* Runs after `boot`, when the simulator has installed its flash and links. If your
     * `main` calls quoring_derive_timeouts(), call it here. */
    void (*configured)(void *context, uint8_t id, quoring_config_t *config);
    /* During these two times, the program is blocked, but its interrupts receive frames. */
    uint32_t word_write_us; /* to write one flash word: 82 on an STM32G4 */
    uint32_t processor_us;  /* at the start of each cycle */
    /* For a log in a flash bank without code: `erase` returns QUORING_BUSY, and the board keeps
     * running. Another access to the flash meanwhile fails the run, and a reset tears the page. */
    bool erases_in_background;
    /* The load on each CAN bus from other devices' highest-priority frames, in percent, up to 90.
     * They arrive at random times, and only use bus time: no callback or log gets them. */
    uint8_t foreign_load;
} quoring_rig_config_t;

enum {
    QUORING_FAULT_POWER = 1,     /* power loss of one board or all, even mid-write or mid-erase */
    QUORING_FAULT_PLUG = 2,      /* a board loses its link, or both */
    QUORING_FAULT_LOSS = 4,      /* frames or datagrams are lost or duplicated */
    QUORING_FAULT_BLANK = 8,     /* a blank board replaces one, while the cluster is healthy */
    QUORING_FAULT_DRIFT = 16,    /* the clocks differ by up to `lease_drift_ppm` */
    QUORING_FAULT_FIRMWARE = 32, /* boards get the new firmware, and roll back until all have it */
    QUORING_FAULT_ALL = 63,      /* all of the above */

    QUORING_FAULT_HANG = 64,         /* a board's loop hangs, then resumes or is reset */
    QUORING_FAULT_TRANSCEIVER = 128, /* many frames of a board have errors, up to bus-off */
    QUORING_FAULT_DEVICE = 256,      /* another device loses its power or its link */
    QUORING_FAULT_LINK = 512,        /* one of two links has a QUORING_LINK_... fault */
    QUORING_FAULT_MACHINE = 1023,    /* all of the above */

    QUORING_FAULT_RECEIVER = 1024, /* a board sees errors in good frames */
    QUORING_FAULT_SPARKS = 2048,   /* an EMI burst corrupts all frames for up to 30 ms */
    QUORING_FAULT_SENSOR = 4096,   /* the sensor of a board fails, or the one that all share */
    QUORING_FAULT_LAG = 8192,      /* the gateway falls behind */
    QUORING_FAULT_FIELD = 16383    /* all of the above */
};

/* Returns a simulator whose boards run the controller of quoring_controller.h with this `control`.
 * The first run switches them on, and also reports invalid settings. The simulator exits the
 * program if memory runs out, or if a callback busy-waits.
 *
 * `boot` only configures your product, and adds its inputs, outputs and maintenance. `cluster` is 0
 * unless it sets that. A board counts as driving while its pin is on, or while it has the lease
 * and an output has a byte that is not 0.
 *
 * `boot` may add up to 7 pins, and the simulator replaces their `drive_until`. Each of them counts
 * as driving until its `release_us` has passed. */
quoring_rig_t *quoring_rig_new_controllers(const quoring_rig_config_t *config, void (*control)(uint64_t now_us));

/* Frees the simulator and its failure message, and restores the named variables' initial values. */
void quoring_rig_free(quoring_rig_t *rig);

/* Names a static or global variable of your firmware, before the first run: the state, and each
 * input, output and command. Each board gets its own copy, which each power-on resets to the value
 * at this call. All boards share any other variable. */
#define QUORING_RIG_VARIABLE(rig, variable) \
    quoring_rig_named_variable(rig, (void *)&(variable), sizeof(variable), #variable)
/* `name` appears in failure messages, and must outlive the simulator. */
void quoring_rig_named_variable(quoring_rig_t *rig, void *address, size_t size, const char *name);
void quoring_rig_variable(quoring_rig_t *rig, void *address, size_t size);

/* Runs for `us` with these QUORING_FAULT_... bits, and clears the faults of other kinds that it
 * injected earlier. Returns NULL, or a failure message with the seed and the likely cause. The
 * simulator stops at its first failure, and returns that message from then on. */
const char *quoring_rig_run(quoring_rig_t *rig, uint64_t us, uint32_t faults);

/* Holds QUORING_BEGIN or QUORING_ERASE on a board for 4 s, and runs for half a second after its
 * release. The faults of the last run continue. Returns the same as quoring_rig_run(). */
const char *quoring_rig_hold(quoring_rig_t *rig, uint8_t id, uint8_t button);

/* Clears all faults, including yours, and checks without `operate` that the cluster works again.
 * Then it restarts all boards, and checks that no old command switches the output on again. For
 * that, it first waits up to 30 s for the output to go off. It also reports bytes that `apply`
 * changes outside of the state. Returns the same as quoring_rig_run(). */
const char *quoring_rig_finish(quoring_rig_t *rig);

/* Returns the current board's time, for firmware with its own clock function. */
uint64_t quoring_rig_now_us(void);

/* Makes the current callback take this long, as a slow `apply` does. The board misses frames as in
 * a blocking erase, but during `control` the inputs still arrive. */
void quoring_rig_spend(uint64_t us);

/* ---- Other devices, and your own frames, on CAN ------------------------------------------------
 * Each board and each device has three mailboxes, of which the cluster uses two at most. A frame
 * stays there until another controller acknowledges it, or until its sender restarts. A board that
 * hangs, or is blocked by an erase, misses the frames that are not the cluster's. But in each
 * erase, a controller keeps the last two frames of its command inputs, as with the STM32 port.
 *
 * The CAN controllers keep transmit and receive error counters as in ISO 11898-1. So one faulty
 * controller can make the others error passive or bus-off. They recover automatically. */

/* A drive, a sensor or a panel. Its clock starts at 0 at each power-on. Callbacks may be NULL. */
typedef struct {
    void *context;
    uint32_t cycle_us; /* the time between two calls of `step`; 0 for 10 ms */
    void (*start)(void *context, uint32_t random); /* at each power-on */
    void (*step)(void *context, uint64_t now_us);
    /* Receives each non-cluster frame. */
    void (*hear)(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us);
} quoring_rig_device_t;

/* Adds one of up to 8 devices, before the first run. Returns its id, which follows those of the
 * boards. The functions for power, plug, hang, transceiver, receiver and faults accept it, too. */
uint8_t quoring_rig_add_device(quoring_rig_t *rig, const quoring_rig_device_t *device);

/* The same on bus 0, or on bus 1, which is `second_can`. */
uint8_t quoring_rig_add_device_on(quoring_rig_t *rig, uint8_t bus, const quoring_rig_device_t *device);

/* Send a frame from the current device, or from a board on bus 0, as the ports do. The second
 * function withdraws all frames of the sender if this one cannot arrive by `end_us`. */
int quoring_rig_send(const quoring_can_frame_t *frame, uint8_t flags);
int quoring_rig_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* Writes all frames and bus errors from now on to this file, in the format of `candump -L`, for
 * `quoring watch`. The buses are `can0` and `can1`. NULL stops logging. The simulator does not
 * close the file. */
void quoring_rig_log_bus(quoring_rig_t *rig, FILE *file);

/* The ground truth about a frame, which only the simulator knows. */
typedef struct {
    uint8_t sender;
    uint32_t token;     /* the sender's fencing token at send time; 0 without the lease */
    uint64_t waited_us; /* from then until now */
    uint64_t late_us;   /* since the lease with that token has ended; 0 if it has not, or was none */
} quoring_rig_origin_t;

/* Returns the origin of the frame passed to `hear`. Use it for checks only. */
quoring_rig_origin_t quoring_rig_origin(void);

/* Fails the run with this message, to which the simulator adds the seed, the time and the active
 * faults. Call it in any callback that finds one of your invariants violated. */
void quoring_rig_fail(const char *sentence);

/* ---- For scenarios of your own, between two runs --------------------------------------------- */

/* Returns the time since the first run started. Callbacks may call this function and the next. */
uint64_t quoring_rig_time_us(const quoring_rig_t *rig);

/* Returns the QUORING_FAULT_... bits currently active on a board or device, including those that
 * you injected. POWER means that it is off, BLANK that it has not recovered the log since it was
 * replaced, and FIRMWARE that it has the new firmware. DEVICE is never set. SENSOR makes a
 * controller unhealthy. In your own loop, make it fail your health checks, because the simulator
 * does nothing else with it. */
uint32_t quoring_rig_faults(const quoring_rig_t *rig, uint8_t id);

/* Returns the node of a board; NULL if none has started there. The named variables, and those of
 * the controller, are that board's until the next simulator call. */
quoring_t *quoring_rig_node(quoring_rig_t *rig, uint8_t id);

/* Returns the id of the board that drives the output now, or QUORING_NO_NODE. */
uint8_t quoring_rig_driver(const quoring_rig_t *rig);

/* The same for one pin that a controller has added, or with NULL for the pin of its board. */
struct quoring_pin;
uint8_t quoring_rig_pin_driver(quoring_rig_t *rig, const struct quoring_pin *pin);

/* The same for the lease holder, even while it keeps the output off. */
uint8_t quoring_rig_holder(const quoring_rig_t *rig);

/* Switches a board off, or restarts it with this firmware. */
void quoring_rig_power(quoring_rig_t *rig, uint8_t id, bool is_on, uint8_t firmware);

void quoring_rig_plug(quoring_rig_t *rig, uint8_t id, bool is_in);

/* Keeps these buttons of a controller down: QUORING_BEGIN, QUORING_ERASE, both, or 0 for none. */
void quoring_rig_buttons(quoring_rig_t *rig, uint8_t id, uint8_t buttons);

/* Stops or resumes the loop. The timers that end the output and withdraw frames keep running. A
 * restart ends the hang, too. */
void quoring_rig_hang(quoring_rig_t *rig, uint8_t id, bool hangs);

/* Corrupts this percentage of the sender's frames; 0 repairs the transceiver. */
void quoring_rig_transceiver(quoring_rig_t *rig, uint8_t id, uint8_t error_percent);

/* Makes the receiver see an error in this percentage of the frames; 0 repairs it. Until it is error
 * passive, its error flag destroys those frames for all. */
void quoring_rig_receiver(quoring_rig_t *rig, uint8_t id, uint8_t error_percent);

/* Injects an EMI burst, which corrupts all frames on the first CAN bus for this long. */
void quoring_rig_sparks(quoring_rig_t *rig, uint64_t us);

/* Breaks or repairs a board's sensor, or with QUORING_NO_NODE the one that all share. Callbacks may
 * call it, too. */
void quoring_rig_sensor(quoring_rig_t *rig, uint8_t id, bool works);

/* Adds this much gateway delay to each new message; 0 removes it. */
void quoring_rig_lag(quoring_rig_t *rig, uint64_t us);

enum {
    QUORING_LINK_WORKS,
    QUORING_LINK_CUT,
    QUORING_LINK_SHORTED, /* each frame has an error, up to bus-off */
    QUORING_LINK_FLOODED, /* another device's high-priority frames fill the bus */
    QUORING_LINK_CROWDED, /* they fill 95 % of it */
    QUORING_LINK_LOSSY,   /* a tenth of the frames gets lost */
    QUORING_LINK_LOOSE,   /* a contact opens and closes every few milliseconds */
    QUORING_LINK_SWAPPED  /* the controller is on the other CAN bus */
};

/* Gives QUORING_FIRST_LINK or QUORING_SECOND_LINK one of these faults, replacing its previous
 * fault. It acts on the board or device `id`, or with QUORING_NO_NODE on all. */
void quoring_rig_link(quoring_rig_t *rig, uint8_t link, uint8_t id, uint8_t fault);

/* Replaces this board with a blank one, and switches it on. */
void quoring_rig_replace(quoring_rig_t *rig, uint8_t id);

/* Takes a board out of the machine, with its flash. A blank board that is off replaces it. */
typedef struct quoring_rig_spare quoring_rig_spare_t;
quoring_rig_spare_t *quoring_rig_take_out(quoring_rig_t *rig, uint8_t id);

/* Replaces board `id` with `spare`, even in a later simulator, and switches it on. This frees
 * `spare`, and so does free(). */
void quoring_rig_put_in(quoring_rig_t *rig, uint8_t id, quoring_rig_spare_t *spare);

/* Cuts a board's power during its next write or erase, or with a `count` above 1 during a later
 * one. Power returns within four election timeouts. A `count` of 0 cancels the cut. */
void quoring_rig_cut_in_flash(quoring_rig_t *rig, uint8_t id, unsigned count);

/* ---- The availability checker ------------------------------------------------------------------
 * This test oracle knows all injected faults, and checks that a board has the output lease whenever
 * possible. A gap is a time without a lease holder. A board is healthy if it is running, connected
 * and caught up, has working sensors and devices, and is not marginal (has no recurring faults).
 * EMI bursts must be tolerated. So must one bad link of two, unless controllers have a device on
 * that link.
 *
 *  A. Two boards never have the lease at once.
 *  B. A lease holder has no gap if it and a majority have been healthy for two election timeouts.
 *     Only a preference, a request or a witness may cost a handover, of half a timeout.
 *  C. With a healthy board and a majority, a gap ends within the failover time, whatever happened
 *     earlier. A leader or candidate that fails meanwhile starts a new gap.
 *  D. A fault costs at most 2 gaps. A marginal board costs 4 in total, or 22 if it is preferred or
 *     the cluster has a witness.
 *  E. No board halts.
 *  F. While the shared sensor fails, the lease moves at most once in three timeouts. Beyond that,
 *     it may move twice for each board, and twice for each other fault.
 *
 * All boards must be voters. With a witness, a node that was away need not lead alone. If your
 * firmware is unhealthy for a reason of its own, declare that with quoring_rig_sensor(). */

/* Starts the availability checker. Call it when the cluster has a lease holder. `takeover_us` is
 * the longest gap that `quoring bound --lease` gives. `preferred` is the id of
 * quoring_prefer_leader(), or QUORING_NO_NODE. Unless `trace` is NULL, it gets a line for each
 * fault and each gap. */
void quoring_rig_judge(quoring_rig_t *rig, uint64_t takeover_us, uint8_t preferred, FILE *trace);

/* Tells the checker that this board is asked for a handover. Callbacks may call it, too. */
void quoring_rig_expect_handover(quoring_rig_t *rig, uint8_t id);

/* Tells the checker that this board is marginal: these QUORING_FAULT_... faults recur. */
void quoring_rig_expect_faults(quoring_rig_t *rig, uint8_t id, uint32_t faults);

/* Tells the checker whether this board, or with QUORING_NO_NODE every board, is unhealthy for a
 * reason that the simulator cannot see, such as a device that omits a frame. That counts as a
 * failed sensor, but a controller must detect it by itself. */
void quoring_rig_expect_unfit(quoring_rig_t *rig, uint8_t id, bool is_unfit);

typedef struct {
    const char *failure;      /* as quoring_rig_run() returns it */
    uint32_t broken;          /* one bit for each violated rule, starting with A */
    uint32_t gaps;            /* in which a board could have driven */
    uint64_t off_us;          /* the time without a lease holder */
    uint64_t needless_off_us; /* the part of it in which a board could have driven */
} quoring_rig_verdict_t;

/* Stops the checker. A violated rule fails the run only now, so that the figures cover the whole
 * run. quoring_rig_finish() calls this first. */
quoring_rig_verdict_t quoring_rig_verdict(quoring_rig_t *rig);

/* ---- Firmware with a loop of its own -----------------------------------------------------------
 * To test its update to the controller, pass its `step` to quoring_rig_new_controllers(). Then only
 * the new firmware has the controller. */

/* Returns a simulator that starts and polls the nodes itself, and calls `step`. `cluster` is 1
 * unless `boot` sets it. A test that uses only this needs only the files rig*.c. */
quoring_rig_t *quoring_rig_new(const quoring_rig_config_t *config);

/* Like quoring_rig_send_until(), on bus 0 or 1. */
int quoring_rig_send_on(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* Restarts the current board after the current callback. First, the simulator stops its node and
 * calls `repair`, unless that is NULL. `repair` may erase or rescue the log, and returns the
 * result. */
typedef int quoring_rig_repair_t(void *memory, size_t size, const quoring_config_t *config);
void quoring_rig_restart(quoring_rig_repair_t *repair);

#ifdef __cplusplus
}
#endif
#endif

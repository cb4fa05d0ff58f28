/* The controller is the part of the firmware that all products share. It starts and polls the node,
 * stores the latest sensor frames, sends actuator frames periodically, and handles commissioning
 * and repair. You write `apply`, and a `control` function that it calls in each cycle.
 *
 * In CMake, link quoring::controller. For other build systems, the package's README describes how
 * to add it. A program has one controller. Only the two listeners may be called from an interrupt.
 *
 * Each input, output, pin, timer and command must be a static variable, and so must the structures
 * that you add with them. Set the first fields of each structure, and leave the others at zero.
 */
#ifndef QUORING_CONTROLLER_H
#define QUORING_CONTROLLER_H

#include "quoring_binding.h"
#include "quoring_links.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The payload size of an input or output. For CAN FD, define up to 64 in all source files. */
#ifndef QUORING_DATA_BYTES
#define QUORING_DATA_BYTES 8
#endif

/* The longest time between two cycles. Most cycles start earlier, because a frame has arrived. */
#define QUORING_CYCLE_US 20000

/* ---- Inputs and outputs ----------------------------------------------------------------------
 * Add them before quoring_controller_open(). A board is healthy enough to drive while it
 * receives all required inputs, can send on the buses of all outputs, and can get commands applied.
 * The controller does not open if two of them have the same frames, or if one has an identifier of
 * the cluster or the maintenance part. Nor does it if the periodic outputs exceed the `bus_load` of
 * the derived timeouts, or else 75 %.
 *
 * Set each timeout to at least three frame periods. A board can lose frames while it erases its
 * flash, so each poll of the node that takes 20 ms or more extends the timeout, by up to an
 * election timeout in total.
 *
 * After a start, each input counts as required until its first frame or its timeout. So neither an
 * output nor a command stems from its zeros while the device works. */

/* The last frame with one identifier. It changes only between two calls of `control`. */
typedef struct quoring_input {
    uint32_t id;
    uint8_t size;        /* shorter frames are ignored, and longer ones truncated */
    uint8_t flags;       /* QUORING_CAN_EXTENDED for 29 bits. A frame may be classic or FD */
    uint8_t bus;         /* 0, or 1 for the second bus */
    uint32_t timeout_us; /* the input is missing while its frame is older; above 0 */

    uint8_t data[QUORING_DATA_BYTES]; /* zeros until the first frame */
    uint64_t age_us;                  /* up to one cycle too high; UINT64_MAX until the first frame */
    uint32_t count;                   /* frames received since the last call of `control` */
    bool is_missing;                  /* its frame is late or never came */

    struct {
        quoring_input_slot_t slot;
        uint8_t received[QUORING_DATA_BYTES];
    } own;
} quoring_input_t;

/* A frame that only the lease holder sends, and that never arrives after the lease ends. If the CAN
 * controller is full, the most overdue output goes first. */
typedef struct quoring_output {
    uint32_t id;
    uint8_t size, flags, bus; /* as for an input. With QUORING_CAN_FD, it is a CAN FD frame */
    uint32_t period_us;

    uint8_t data[QUORING_DATA_BYTES]; /* set it in each call of `control` */

    struct {
        quoring_output_slot_t slot;
        uint8_t last[QUORING_DATA_BYTES];
    } own;
} quoring_output_t;

/* Adds a required input: no output may run without it, so a board that misses it is unhealthy. */
void quoring_add_input(quoring_input_t *input);

/* Adds an input whose loss leaves the board healthy, such as a drive's status. While it is missing,
 * the output moves to a board that misses fewer monitored inputs, if there is one; without
 * quoring_add_service(), only to one that misses none. Check `is_missing` before you use its
 * data. */
void quoring_add_monitored_input(quoring_input_t *input);

/* Adds an input that has no effect on which board is active. Check `is_missing` before you use its
 * data. */
void quoring_add_optional_input(quoring_input_t *input);

void quoring_add_output(quoring_output_t *output);

/* Selects the frames of one input by an identifier mask, a page, or both. */
typedef struct quoring_match {
    /* The identifier bits to compare; 0 for all. For J1939, 0x03FFFFFF ignores the priority, and
     * 0x03FFFF00 also the source address. It must not match a cluster or maintenance identifier.
     * The identifiers of the outputs are left out. */
    uint32_t id_mask;
    /* A page of a multiplexed frame: data[position] & mask == value. All 0 for any frame. */
    uint8_t position, mask, value;

    uint32_t received_id; /* of the frame in the input's `data`; not set for a command input */

    struct {
        void *input;
    } own;
} quoring_match_t;

/* Adds an input that receives the matching frames. Those of several senders overwrite each other.
 * Give each page its own input and match, and so its own size and timeout. The input is required,
 * unless you also call quoring_add_monitored_input() or quoring_add_optional_input(). */
void quoring_add_matching_input(quoring_input_t *input, quoring_match_t *match);

/* Adds an output, and an input `last` that receives its last frame from any board, including this
 * one. This function fills in `last`. Compute each frame from `last->data`: then an alive counter
 * or an integrator advances once for each frame, and continues across a failover without a jump.
 *
 *     drive.data[1] = (last_drive.data[1] + 1) % 16;
 *
 * The value never goes to flash, so it is lost if all boards lose power. A board that has started
 * or returned ranks last in a failover until it has received a frame, for up to three periods. A
 * board that has missed frames continues from an older value, and a withdrawn frame leaves a step
 * of two. */
void quoring_add_live_output(quoring_output_t *output, quoring_input_t *last);

typedef struct quoring_change {
    uint32_t min_interval_us; /* between two frames */
} quoring_change_t;

/* Adds an output that is also sent as soon as its data changes. Of several changes within the
 * minimum interval, only the newest is sent. The output may also be live, but a counter differs in
 * every frame, and so is sent at the minimum interval. */
void quoring_add_output_on_change(quoring_output_t *output, quoring_change_t *change);

/* ---- Pins and timers -------------------------------------------------------------------------
 * Add them before quoring_controller_open(). */

/* The release time of a load that turns off at once. The controller does not open with a
 * `release_us` of 0, which is that of a forgotten field. */
enum { QUORING_INSTANT_RELEASE = 1 };

/* An output pin besides that of quoring_board_t. Only the lease holder drives it, and a hardware
 * timer switches it off with the lease, even if the program hangs. For a minimum off time on the
 * board's pin, leave `drive_until` of the board NULL, and add that function as such a pin. */
typedef struct quoring_pin {
    void (*drive_until)(uint64_t end_us); /* such as quoring_stm32_drive_pin1_until() */
    /* The load's turn-off time, or QUORING_INSTANT_RELEASE. If you call quoring_derive_timeouts(),
     * pass the longest one. */
    uint32_t release_us;
    /* The load stays off for this long, whatever has switched it off: `control`, a late lease, a
     * failover or a restart. A board cannot know when another one has last driven the load. So it
     * also waits this long each time it gets the lease, even if the load was off. */
    uint32_t min_off_us;

    quoring_slot_t own;
} quoring_pin_t;

void quoring_add_pin(quoring_pin_t *pin);

/* One of several deadlines of the state, on this board's clock. Give each timed output a timer. The
 * `deadline` of quoring_add_time() must still return the earliest one, so that `on_deadline` can
 * remove it. Set `without_local_deadline` there. */
typedef struct quoring_timer {
    /* Gets the context of `app`, and returns one field of the state, never the earlier of two: a
     * deadline in cluster time, or QUORING_NEVER or 0 for none. */
    uint64_t (*deadline)(void *context);

    /* Updated before each call of `control`, for quoring_pin_drive(). It is never late, and usually
     * early by up to a heartbeat interval. It is 0 if there is no deadline, or if this board has
     * restarted since it was set. Such a board yields to one whose timers run. */
    uint64_t end_us;

    quoring_slot_t own;
} quoring_timer_t;

/* It needs quoring_add_time(). For the time of the deadlines, see quoring_cluster_time(). */
void quoring_add_timer(quoring_timer_t *timer);

/* ---- The stop command ------------------------------------------------------------------------
 * The controller does not open without one of these two calls. */

/* Names the command that the controller applies when it cannot be sure that it has obeyed all
 * others. These are the bytes that `apply` gets, with the tag of a command input. They must stay
 * valid and unchanged. The command must be safe in any state, and harmless if it is applied twice.
 * Usually it is the operator's STOP. */
void quoring_add_stop_command(const void *bytes, size_t size);

/* Declares that no command switches an output off, because the outputs follow only the inputs. A
 * lost command then causes only a warning. */
void quoring_omit_stop_command(void);

/* ---- Commands from a tool --------------------------------------------------------------------
 * Add the command inputs before quoring_controller_open().
 *
 * The leader turns each frame of a command input into a command, even while no board is healthy.
 * Frames take effect at most once, and in bus order, also in a failover. If one is lost, the
 * controller applies the stop command. Each command wears the flash. So for a keypad that repeats
 * its frame, add a filter, and use a plain input for a sensor. Of two buses, a board that loses that
 * of the command inputs is unhealthy. */

/* The queue length. Seven eighths of it hold the frames that wait to be applied, and consecutive
 * equal commands share a place. To change it, define a power of two from 4 in all source files. */
#ifndef QUORING_QUEUED_FRAMES
#define QUORING_QUEUED_FRAMES 64
#endif

typedef struct quoring_command_input {
    uint32_t id;
    uint8_t size, flags, bus; /* as for an input. All command inputs must be on the same bus */
    uint8_t tag;              /* unless 0, `apply` gets this byte before the `size` data bytes */
    /* How long a frame waits for a leader: at least three election timeouts, unless it may be lost.
     * With 0, it waits for four, or a little longer if they are shorter than 200 ms. */
    uint32_t within_us;
    /* A lost frame is harmless, as for a backlight, and causes no stop. The frames do not use the
     * command FIFO, so they can change places with other commands. */
    bool may_be_lost;

    quoring_input_slot_t own;
} quoring_command_input_t;

void quoring_add_command_input(quoring_command_input_t *input);

/* Adds a command input that receives the matching frames. No frame may also match another one. */
void quoring_add_matching_command_input(quoring_command_input_t *input, quoring_match_t *match);

/* Lets the command inputs act only on a change. `is_repeat` gets the bytes that `apply` would get,
 * and returns whether the state already reflects them. Such a frame is ignored, and causes no wear.
 * Each change takes effect once, even across a failover or a blackout. Keep the key's position in
 * the state, apart from what it controls: otherwise the next frame would undo a trip. */
void quoring_add_repeat_filter(bool (*is_repeat)(const void *command, size_t size));

/* The command inputs get a receive FIFO of their own, so that no other frames crowd out a STOP
 * while an erase stalls the chip. The STM32 port provides that. A custom port defines this
 * function, which quoring_controller_open() calls for each identifier. `mask` has the bits to
 * compare.
 *
 * The port keeps the newest frame in an overrun, and calls `on_overrun`. That stops the machine,
 * if the board leads then or soon after. The port must deliver the command frames in bus order, and
 * each one before any frame that followed it on the bus. */
int quoring_port_command_filter(uint8_t bus, uint32_t id, uint32_t mask, uint8_t flags, void (*on_overrun)(void));

/* Sets up that FIFO with another function instead, after you have added all command inputs. Returns
 * its first error. It compares whole identifiers, so an `id_mask` gives QUORING_E_ARGUMENT. */
int quoring_add_command_fifo(int (*add_filter)(uint8_t bus, uint32_t id, uint8_t flags, void (*on_overrun)(void)));

/* ---- Maintenance -----------------------------------------------------------------------------
 * It sends the health frame, and handles two buttons for commissioning and repair. A button acts
 * when it is released after 3 to 15 seconds, and only on a board that has had no leader for 10
 * seconds:
 *
 *  - BEGIN on board 0 commissions a new cluster, if no board has a log.
 *  - BEGIN on the last board with a log rescues the cluster, if all other boards are blank spares.
 *    That loses the commands which this board had not stored. The small library has no rescue: the
 *    board then only restarts, with its log unchanged.
 *  - ERASE makes a board blank, if it hears no other board or its node does not run. It also acts
 *    on a leader that is the only voter. After QUORING_E_FIRMWARE, QUORING_E_RESTORE,
 *    QUORING_E_SESSIONS or QUORING_E_CLOCK, other firmware can use the log, so it acts only on a
 *    board that is alone, or in another machine.
 *
 * If `cluster` is 0, each new machine gets its own id, and a blank spare learns it from the other
 * boards. The id occupies the last flash page, so give the node one more page. */

/* `health_id` is a multiple of 16. Maintenance uses the 16 identifiers from there up, and the 16
 * below. `flags` is 0 or QUORING_CAN_EXTENDED. All nodes must be voters. With a witness, `cluster`
 * must be set. The controller does not open without this call. */
void quoring_add_service(uint32_t health_id, uint8_t flags);

/* Lets the controller open without maintenance, as for a cluster with learners. Blank boards then
 * start an empty cluster by themselves, even after all logs were lost. */
void quoring_omit_commissioning_and_repair(void);

enum { QUORING_BEGIN = 1, QUORING_ERASE = 2 };

/* Acts in the next cycle as if this button had been held, for a maintenance tool in place of the
 * buttons. Call it only on a person's direct request. */
void quoring_controller_press(uint8_t button);

/* ---- In `control` ------------------------------------------------------------------------------
 * `control` runs on every board whose node has started, even after a halt, but not while a snapshot
 * is being restored. On a standby board, the state may be stale. `now_us` is the board's local
 * time. */

typedef void quoring_control_t(uint64_t now_us);

/* Returns whether this board has the lease. At most one does. If the pin has gone off because the
 * lease was late, this is false in at least one call of `control` before the pin can go on again.
 * For a minimum off time, use a quoring_pin_t. */
bool quoring_controller_drives(void);

/* Keeps the output pin on so that its load is off at this time: the pin goes off `release_us`
 * earlier. With UINT64_MAX, it is on for as long as this board has the lease. The pin goes off
 * after each call of `control` that does not call this. The last call wins, also with an earlier
 * time. */
void quoring_controller_drive_pin(uint64_t until_us);

/* The same for a pin of quoring_add_pin(); any other pin stays off. During its minimum off time,
 * keep calling it: the pin goes on when that time has passed. */
void quoring_pin_drive(quoring_pin_t *pin, uint64_t until_us);

/* Returns whether this board's pin is on, as for counting run hours. */
bool quoring_pin_is_on(const quoring_pin_t *pin);

/* Reports that one of your health checks has failed. The board is unhealthy until `control` returns
 * without calling this. */
void quoring_controller_unfit(void);

/* A slot for one command at a time. */
typedef struct quoring_command {
    uint32_t within_us; /* lengthens the expiry of quoring_controller_submit_local(), which is that of a command input */

    bool has_ended; /* for one call of `control`; the next fields then contain the outcome */
    int result;     /* QUORING_OK, or why it had no effect; QUORING_E_UNKNOWN if unsure */
    uint8_t response[QUORING_RESPONSE_LIMIT];
    size_t response_size;

    struct {
        struct quoring_command *next;
        uint64_t state[4];
    } own;
} quoring_command_t;

/* Submits a decision: a command that follows from the state and the inputs. Returns whether it has.
 * Call it in each cycle until the state is what you want, whether or not this board drives: a new
 * leader decides before it drives. Only the leader decides, so on a standby this returns false. A
 * decision takes effect at most once, and a successor decides again from its own state. Commands
 * that share a slot take turns. For an event on the bus, use a command input.
 *
 * A command above quoring_command_limit() is not submitted. It stops the machine, and makes the
 * board unhealthy until its next reset.
 *
 * While a board misses a required input, this returns false, because its data is stale. Only a
 * leader that has lost the input since its election can still record the fault. To record it on any
 * board, call quoring_controller_submit_local(). */
bool quoring_controller_submit(quoring_command_t *command, const void *bytes, size_t size);

/* Submits a command that only this board knows of, such as that of its own STOP button or its own
 * fault. It works on any board, and takes effect at most once. If it gets no reply, the board
 * applies the stop command, unless another board has kept the machine running. Up to `requests`
 * such commands and reads, by default 4, can be in flight. Beyond that, this returns false. */
bool quoring_controller_submit_local(quoring_command_t *command, const void *bytes, size_t size);

/* The same for quoring_read(): if it ends with QUORING_OK, the state is up to date. */
bool quoring_controller_read(quoring_command_t *command);

/* Sends a frame that needs no lease, such as the status for a panel. It is withdrawn (aborted) if
 * it cannot arrive by `end_us`. Returns QUORING_BUSY if the CAN controller has no space, and
 * QUORING_E_ARGUMENT for an identifier of the cluster or the maintenance part, or one that matches
 * an input or a command input: the other boards would take the frame for a device's.
 *
 * It also sends a one-time frame that ends with the lease, such as an NMT start or an SDO write.
 * Send that again if the device does not confirm it:
 *
 *     quoring_t *node = quoring_controller_node();
 *     if (quoring_controller_drives())
 *         result = quoring_controller_send(0, &frame, 0, quoring_drive_end(node));
 */
int quoring_controller_send(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* Returns the node, for the functions of the other headers; NULL unless it has started. `apply` may
 * call it, too. Leave quoring_poll() and quoring_fit_until() to the controller. */
quoring_t *quoring_controller_node(void);

/* ---- Margins ---------------------------------------------------------------------------------
 * A successor waits for the end of the lease. So the controller ends the lease soon after the
 * required inputs would time out. */

/* Define this if your code subtracts a margin from the end of the lease, as for a watchdog: in
 * `control`, in `send_until`, or by asking quoring_may_drive() about a future time. Return the
 * largest one, and the lease is that much longer. If it is too small, the output can stay off.
 *
 * For a pin, add the margin to `release_us` instead of subtracting it in `drive_until`. Then the
 * controller knows when the pin goes off. The ports of this package declare their own margins. */
uint32_t quoring_port_margin_us(void);

/* ---- In `main` ------------------------------------------------------------------------------- */

/* The board interface of the controller. Omit what your product does not have. */
typedef struct {
    void *memory; /* for the node: see QUORING_MEMORY_OF */
    size_t memory_size;

    /* For each CAN bus, a function such as quoring_stm32_can_send_until(). */
    int (*send_until[2])(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

    /* For an output pin, a function such as quoring_stm32_drive_until(), and the output's turn-off
     * time or QUORING_INSTANT_RELEASE. */
    void (*drive_until)(uint64_t end_us);
    uint32_t release_us;

    /* Called in each cycle, and before any `idle` hook during long flash operations. Start the
     * watchdog before the first cycle, and feed it nowhere else. */
    void (*feed_watchdog)(void);

    /* For maintenance, which resets the board after a repair. */
    bool (*is_begin_pressed)(void);
    bool (*is_erase_pressed)(void);
    void (*reset)(void);
} quoring_board_t;

/* The port's receive listeners for the first and the second bus. While no node is running, nothing
 * polls a custom CAN driver, so it must call these and recover from bus-off by itself. */
void quoring_controller_hear(const quoring_can_frame_t *frame, uint8_t flags);
void quoring_controller_hear_second(const quoring_can_frame_t *frame, uint8_t flags);

/* The STM32 port defines this, and a custom one may. It returns the timing of the log's flash, or
 * NULL if that is unknown. */
const quoring_flash_timing_t *quoring_port_flash_timing(void);

/* Returns the counter of withdrawals behind a `send_until` of the board, or NULL for a function that
 * the port does not know. The ports for STM32, ESP-IDF and Zephyr define this, and a custom one
 * should. After each withdrawal, the controller sends the outputs again.
 *
 * Without a counter, it does so whenever a frame may have expired. If you send frames that end
 * before the lease, slow outputs then go out up to twice in each election timeout. */
const volatile uint32_t *quoring_port_withdrawals(int (*send_until)(const quoring_can_frame_t *, uint8_t, uint64_t));

/* Like quoring_controller_open(), with a custom start function. */
int quoring_controller_open_with(int (*start)(quoring_t **, void *, size_t, const quoring_config_t *),
                                 const quoring_board_t *board, quoring_config_t *config, quoring_control_t *control);

/* Initializes the controller, once after each reset. Open the port first. `board` and `config` must
 * stay valid. If a controller setting is invalid, it returns an error, no node starts, and
 * quoring_controller_waits_for() names the fix.
 *
 * If `election_timeout_us` is 0, it calls quoring_derive_timeouts() for a bus load of 50 %. That
 * needs the port's flash timing, a cluster on CAN without a witness, and a `heartbeat_us` of 0. */
static inline int quoring_controller_open(const quoring_board_t *board, quoring_config_t *config, quoring_control_t *control)
{
    return quoring_controller_open_with(quoring_start, board, config, control);
}

/* Runs one cycle, and returns the time of the next one. Call it earlier when a frame has arrived.
 * It starts the node as soon as the cluster id is known. That start can take seconds, as can a
 * repair. Otherwise it blocks for as long as quoring_poll() and `control` do. */
uint64_t quoring_controller_step(void);

/* Why this board cannot drive. The codes are stable. */
enum {
    QUORING_REASON_NONE,
    QUORING_REASON_INPUT,   /* it does not receive the input `id` on `bus` */
    QUORING_REASON_OUTPUT,  /* it cannot send the output `id` on `bus` */
    QUORING_REASON_CONTROL, /* `control` has called quoring_controller_unfit() */
    QUORING_REASON_NO_ID,   /* it is blank, and waits for its machine id */
    QUORING_REASON_ERROR,   /* its node has not started or has halted, with `error` */
    QUORING_REASON_BLOCKED, /* it cannot get commands applied, because logs are full */
    QUORING_REASON_OVERSIZED_COMMAND, /* `control` has submitted a command that is too large */
    QUORING_REASON_STOPPING,          /* it waits until the stop command is applied */
    QUORING_REASON_OTHER_MACHINE      /* it hears a board of another machine, and has not seen its own run */
};

/* Returns the reason as of the last cycle: its `kind`, and the fields named above. For an input,
 * `cause` is the QUORING_WARNING_... that explains it, if any. Maintenance sends the reason too. */
quoring_reason_t quoring_controller_reason(void);

/* Why a board applies the stop command. The codes are stable. */
enum {
    QUORING_STOP_NONE,
    QUORING_STOP_LOST_FRAME,         /* it has heard a command frame that did not take effect */
    QUORING_STOP_OVERRUN,            /* its command FIFO has overrun, and it led then or soon after */
    QUORING_STOP_UNANSWERED_COMMAND, /* quoring_controller_submit_local() has got no reply */
    QUORING_STOP_RESCUE,             /* it has rescued the machine, so its state may lack a STOP */
    QUORING_STOP_OVERSIZED_COMMAND   /* a command was too large to be sent */
};

/* Returns the cause of this board's last stop since its start. */
int quoring_controller_last_stop(void);

/* Mistakes and faults that do not stop the controller. The codes are stable. */
enum {
    QUORING_WARNING_NONE,
    QUORING_WARNING_CLUSTER_ID,      /* these two are unused: a reserved identifier is refused */
    QUORING_WARNING_SERVICE_ID,
    QUORING_WARNING_SLOW_CONTROL,    /* `control` has taken `value` microseconds, more than a cycle */
    QUORING_WARNING_SHORT_FRAME,     /* the frames of the input `id` have only `value` bytes */
    QUORING_WARNING_SHORT_TIMEOUT,   /* they arrive every `value` microseconds, after their timeout */
    QUORING_WARNING_DROPPED_COMMAND, /* a frame of command input `id` has not become a command */
    QUORING_WARNING_SILENT_DEVICE,   /* the monitored input `id` is missing */
    QUORING_WARNING_NO_SIZE,         /* the frame `id` has data, but its `size` is 0 */
    QUORING_WARNING_COMMAND_RATE,    /* `value` log entries per minute soon wear out the flash */
    QUORING_WARNING_LATE_OUTPUT      /* the port has refused the output `id` for an election timeout */
};

/* Returns the first of these warnings that applies, with `kind`, `id`, `bus` and `value`; NO_SIZE
 * comes last. A warning about a single event lasts for 10 seconds. */
quoring_warning_t quoring_controller_warning(void);

/* Describes the reason and its fix, or else writes the text of quoring_waits_for(), and then
 * describes the warning. The text is NUL-terminated and truncated to `size` bytes; 256 are enough
 * for each sentence. The texts are linked only if you call this function. */
void quoring_controller_waits_for(char *text, size_t size);

/* ---- Internals -------------------------------------------------------------------------------
 * These are all variables of the controller. The C simulator gives each board its own copies. */

typedef struct {
    quoring_binding_t binding;
    void (*earlier_idle)(void *context); /* the hook that the configuration had, or NULL */
    bool uses_pin;
} qctl_t;

typedef struct {
    quoring_queue_t queue;
    uint64_t pending[QUORING_QUEUED_FRAMES * QUORING_PENDING_WORDS];
    uint8_t rows[QUORING_QUEUED_FRAMES * (QUORING_QUEUED_HEADER + QUORING_DATA_BYTES)];
} qctl_queue_t;

extern qctl_t qctl;
extern qctl_queue_t qctl_queue;

#ifdef __cplusplus
}
#endif
#endif

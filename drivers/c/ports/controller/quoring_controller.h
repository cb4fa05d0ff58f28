/* A controller is the part of the firmware that all products share. It starts and polls the node,
 * keeps the frames of your sensors, repeats those for your actuators, and serves the technician.
 * You write `apply`, and a function `control` that the controller calls in each cycle.
 *
 * In CMake, link quoring::controller. The README of each other package says how to add it. A
 * program has one controller. Only the two listeners may be called from an interrupt.
 *
 * Each input, output and command must be a static variable. Set the first fields of its structure,
 * and leave the others at zero.
 */
#ifndef QUORING_CONTROLLER_H
#define QUORING_CONTROLLER_H

#include "quoring_cycle.h"
#include "quoring_links.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The bytes of data in an input or an output. For CAN FD, define up to 64 for all sources. */
#ifndef QUORING_DATA_BYTES
#define QUORING_DATA_BYTES 8
#endif

/* The longest time between two cycles. Most come earlier, because a frame has arrived. */
#define QUORING_CYCLE_US 20000

/* ---- Inputs and outputs ----------------------------------------------------------------------
 * Add them before quoring_controller_open(). A board is fit to drive while it hears all inputs that
 * have a timeout, and can send on the buses of all outputs.
 *
 * Give a timeout at least three periods of its frame. A board can lose frames while it erases its
 * flash, so each poll of the node that takes 20 ms or more extends the timeout, in all by up to an
 * election timeout. */

/* The last frame with one identifier. It changes only between two calls of `control`. */
typedef struct quoring_input {
    uint32_t id;
    uint8_t size;        /* a shorter frame is ignored, and so is the rest of a longer one */
    uint8_t flags;       /* as in quoring_can_t; 0 for a classic frame with 11 bits */
    uint8_t bus;         /* 0, or 1 for the second one */
    uint32_t timeout_us; /* the board is unfit while the frame is older; 0 if it is optional */

    uint8_t data[QUORING_DATA_BYTES]; /* zeros until the first frame */
    uint32_t count;                   /* of the frames since the last call of `control` */
    uint64_t age_us;                  /* up to one cycle too high; UINT64_MAX until the first frame */
    bool is_missing;                  /* its timeout has passed, or it has one and no frame has come */

    struct {
        struct quoring_input *next;
        volatile uint32_t writes;
        volatile uint8_t data[QUORING_DATA_BYTES];
        volatile uint8_t last_size;
        bool is_monitored;
        uint32_t taken;
        quoring_input_history_t history;
    } own;
} quoring_input_t;

/* A frame that only the holder of the lease sends, and that never arrives after its lease. */
typedef struct quoring_output {
    uint32_t id;
    uint8_t size, flags, bus;
    uint32_t period_us;

    uint8_t data[QUORING_DATA_BYTES]; /* set it in each call of `control` */

    struct {
        struct quoring_output *next;
        uint64_t due_us;
    } own;
} quoring_output_t;

/* Give such an input a timeout only if no output may run without it. */
void quoring_add_input(quoring_input_t *input);

/* Adds an input without which the board stays fit, such as the status of a drive. While it is
 * missing, the output moves to a board that hears all monitored inputs, if there is one. Check
 * `is_missing` before you use its data. */
void quoring_add_monitored_input(quoring_input_t *input);

void quoring_add_output(quoring_output_t *output);

/* ---- Commands from a tool --------------------------------------------------------------------
 * The leader turns each frame of a command input into a command, also while no board is fit. Each
 * frame takes effect at most once, and all of them in the order of the bus. The next leader takes
 * over the frames of a failover. A frame is lost if the leader misses it or fails just then, so let
 * the tool check the effect. Each command wears the flash: a periodic frame is a plain input. */

/* The size of the queue. While three quarters of it wait for a leader, a new frame replaces the
 * oldest. To change it, define a power of two for all sources. */
#ifndef QUORING_QUEUED_FRAMES
#define QUORING_QUEUED_FRAMES 16
#endif

typedef struct quoring_command_input {
    uint32_t id;
    uint8_t size, flags, bus; /* as for an input. All command inputs must be on the same bus */
    uint8_t tag;              /* `apply` gets this byte unless it is 0, and then `size` bytes of data */
    uint32_t within_us;       /* a leader accepts it within this time, or never; 0 for three election timeouts, but at least 600 ms */

    struct {
        struct quoring_command_input *next;
        volatile uint8_t last_size;
    } own;
} quoring_command_input_t;

void quoring_add_command_input(quoring_command_input_t *input);

/* ---- The service -----------------------------------------------------------------------------
 * It sends the health frame, and gives the board two buttons. A button acts when it is released
 * after 3 to 15 seconds, and only on a board that has had no leader for 10 seconds:
 *
 *  - BEGIN on board 0 begins a new cluster, if no board has a log.
 *  - BEGIN on the last board with a log rescues the cluster, if blank spares are in all other
 *    places. That loses the commands which this board had not stored. The small library has no
 *    rescue: the board then only restarts, with its log as it was.
 *  - ERASE makes a board blank, if it hears no other board or its node does not run. It also acts
 *    on a leader that is the only voter. After QUORING_E_FIRMWARE, the log is intact, so it acts
 *    only on a board that is alone, or in another machine.
 *
 * If `cluster` is 0, each new machine gets its own id, and a blank spare takes it from the other
 * boards. The id has the last page of the flash, so give the node one more page. */

/* `health_id` is a multiple of 16. The service takes the 16 identifiers from there on, and the 16
 * below. `flags` is 0 or QUORING_CAN_EXTENDED. All nodes must be voters, and beside a witness,
 * `cluster` must be set and there is no rescue. Call it before quoring_controller_open(). */
void quoring_add_service(uint32_t health_id, uint8_t flags);

enum { QUORING_BEGIN = 1, QUORING_ERASE = 2 };

/* Acts in the next cycle as if this button had been held, for a service tool in place of the
 * buttons. Call it only because a person has just asked for it. */
void quoring_controller_press(uint8_t button);

/* ---- In `control` ------------------------------------------------------------------------------
 * It runs on all boards whose node runs, but not while a snapshot replaces the state. On a board
 * that does not drive, the state may be old. `now_us` is the time of the board's clock. */

typedef void quoring_control_t(uint64_t now_us);

/* Returns whether this board holds the lease. At most one does. */
bool quoring_controller_drives(void);

/* Keeps the output pin on until this time, or with UINT64_MAX for as long as this board holds the
 * lease. The pin goes off after each call of `control` that does not call this. */
void quoring_controller_drive_pin(uint64_t until_us);

/* Says that a check of your own has failed. The board is unfit until a call of `control` passes
 * without this. */
void quoring_controller_unfit(void);

/* The place of one command at a time. */
typedef struct quoring_command {
    uint32_t within_us; /* a leader accepts it within this time, or never; 0 for the election timeout, but at least 200 ms */

    bool has_ended; /* in one call of `control`. The next fields then tell how */
    int result;     /* QUORING_OK, or why it has no effect. After QUORING_E_UNKNOWN, that is open */
    uint8_t response[QUORING_RESPONSE_LIMIT];
    size_t response_size;

    struct {
        struct quoring_command *next;
        quoring_request_t request;
    } own;
} quoring_command_t;

/* Submits these bytes, unless the last command of this place is still on its way. Returns whether
 * it has. So call it in each cycle for as long as the state is not what you want. A command that
 * has failed is not repeated. `requests` of the configuration, by default 4, can be on their way.
 * Do not submit a frame that all boards hear: their copies arrive in any order. Use a command input. */
bool quoring_controller_submit(quoring_command_t *command, const void *bytes, size_t size);

/* Does the same for quoring_read(): if it ends with QUORING_OK, the state is up to date. */
bool quoring_controller_read(quoring_command_t *command);

/* Sends a frame that needs no lease, such as the status for a panel. It is withdrawn if it cannot
 * arrive by `end_us`. Returns QUORING_BUSY if the CAN controller has no space. */
int quoring_controller_send(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* Returns the node, for the functions of the other headers; NULL unless it has started. `apply` may
 * call it, too. Leave quoring_poll() and quoring_fit_until() to the controller. */
quoring_t *quoring_controller_node(void);

/* ---- In `main` ------------------------------------------------------------------------------- */

/* What the controller needs of a board. Leave out what your product does not have. */
typedef struct {
    void *memory; /* for the node: see QUORING_MEMORY_OF */
    size_t memory_size;

    /* For each CAN bus, a function such as quoring_stm32_can_send_until(). */
    int (*send_until[2])(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

    /* For an output pin, a function such as quoring_stm32_drive_until(), and the time that the
     * output takes to go off. */
    void (*drive_until)(uint64_t end_us);
    uint32_t release_us;

    /* It is called in each cycle, and during long work on the flash before any hook `idle`.
     * Start the watchdog before the first cycle, and feed it nowhere else. */
    void (*feed_watchdog)(void);

    /* For the service. It resets the board after a repair. */
    bool (*is_begin_pressed)(void);
    bool (*is_erase_pressed)(void);
    void (*reset)(void);
} quoring_board_t;

/* The listeners for the port: of the first bus, and of the second one. While no node runs, nobody
 * polls a CAN driver of your own. It must then call these, and end a bus-off, by itself. */
void quoring_controller_hear(const quoring_can_frame_t *frame, uint8_t flags);
void quoring_controller_hear_second(const quoring_can_frame_t *frame, uint8_t flags);

/* Does quoring_controller_open() with another way to start the node. */
int quoring_controller_open_with(int (*start)(quoring_t **, void *, size_t, const quoring_config_t *),
                                 const quoring_board_t *board, quoring_config_t *config, quoring_control_t *control);

/* Prepares the controller, once after each reset. Open the port first. `board` and `config` must
 * last. If a setting of the controller is wrong, it returns an error, and no node starts. */
static inline int quoring_controller_open(const quoring_board_t *board, quoring_config_t *config, quoring_control_t *control)
{
    return quoring_controller_open_with(quoring_start, board, config, control);
}

/* Runs one cycle, and returns the time of the next one. Call it earlier when a frame has arrived.
 * It starts the node as soon as the id of the cluster is known, which can take seconds, as can a
 * repair. Otherwise it blocks for as long as quoring_poll() and `control` do. */
uint64_t quoring_controller_step(void);

/* Why this board cannot drive. A number keeps its meaning. */
enum {
    QUORING_REASON_NONE,
    QUORING_REASON_INPUT,   /* it does not hear the input `id` on `bus` */
    QUORING_REASON_OUTPUT,  /* it cannot send the output `id` on `bus` */
    QUORING_REASON_CONTROL, /* `control` has called quoring_controller_unfit() */
    QUORING_REASON_NO_ID,   /* it is blank, and waits for the id of its machine */
    QUORING_REASON_ERROR    /* its node has not started or has halted, with `error` */
};

/* Returns the reason as of the last cycle: its `kind`, and the fields named above. For an input,
 * `cause` is the QUORING_WARNING_... that explains it, if any. The service also sends the reason. */
quoring_reason_t quoring_controller_reason(void);

/* Mistakes and faults that do not stop the controller. A number keeps its meaning. */
enum {
    QUORING_WARNING_NONE,
    QUORING_WARNING_CLUSTER_ID,      /* the product or the service uses `id`, which the cluster has */
    QUORING_WARNING_SERVICE_ID,      /* the product uses `id`, which the service has */
    QUORING_WARNING_SLOW_CONTROL,    /* `control` has taken `value` microseconds, more than a cycle */
    QUORING_WARNING_SHORT_FRAME,     /* the frames of the input `id` have only `value` bytes */
    QUORING_WARNING_SHORT_TIMEOUT,   /* they arrive every `value` microseconds, after their timeout */
    QUORING_WARNING_DROPPED_COMMAND, /* a frame of the command input `id` has expired or found no space */
    QUORING_WARNING_SILENT_DEVICE,   /* the monitored input `id` is missing */
    QUORING_WARNING_NO_SIZE          /* the frame `id` has data, but its `size` is 0 */
};

/* Returns the first of these warnings that applies, with `kind`, `id`, `bus` and `value`. One about
 * a single event lasts for 10 seconds. */
quoring_warning_t quoring_controller_warning(void);

/* Writes a sentence about the reason, or else what quoring_waits_for() writes, with the way out, and
 * then one about the warning. It ends with a zero, and is cut to `size` bytes; 256 are enough for
 * each sentence. Only this links the texts. */
void quoring_controller_waits_for(char *text, size_t size);

#ifdef __cplusplus
}
#endif
#endif

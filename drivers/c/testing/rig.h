/* The internals of the C simulator (`quoring_rig`). Tests include quoring_test.h instead. All times
 * are simulator time, unless their names say `clock`. */
#ifndef QUORING_RIG_H
#define QUORING_RIG_H

#include <stdlib.h>
#include <string.h>

#include "quoring_test.h"
#include "quoring_witness.h"
#include "rig_parts.h"

#define NEVER UINT64_MAX
#define EACH_BOARD(board, rig) \
    for (board_t *board = (rig)->boards; board < (rig)->boards + (rig)->config.nodes; board++)
/* A station is a board or another device. */
#define EACH_STATION(station, rig) \
    for (board_t *station = (rig)->boards; station < (rig)->boards + (rig)->stations; station++)
#define EACH_WIRE(wire, rig) for (wire_t *wire = (rig)->wires; wire < (rig)->wires + (rig)->links; wire++)
#define EACH_PORT(port, rig) \
    EACH_STATION(owner, rig) for (port_t *port = owner->ports; port < owner->ports + (rig)->links; port++)

enum { MS = 1000, SECOND = 1000 * MS };
enum { MAX_BOARDS = 8, MAX_DEVICES = 8, MAX_STATIONS = MAX_BOARDS + MAX_DEVICES, FIRMWARES = 2, MAX_LINKS = 2 };
enum { SENTENCE_BYTES = 768 };
enum { CROWDING = 20 }; /* a frame takes this many times as long on a crowded link */

typedef struct board board_t;
typedef struct wire wire_t;
typedef struct oracle oracle_t;
typedef struct byte_notes byte_notes_t;

/* What waits in a gateway for one board. */
typedef struct message {
    struct message *next;
    uint64_t arrival;
    size_t size;
    uint8_t bytes[];
} message_t;

typedef struct {
    message_t *first, *last;
    unsigned count;
} buffer_t;

/* What connects a station to one link: a CAN controller, a UART, or a socket. */
typedef struct {
    board_t *station;
    wire_t *wire;
    qrig_queue_t inbox, mailboxes;
    uint32_t withdrawals; /* how often the mailboxes were emptied */
    buffer_t buffer; /* in the place of the inbox, behind a gateway */
    unsigned send_errors, receive_errors; /* the counters of CAN */
    uint64_t bus_off_end;
    uint64_t next_attempt; /* to send, while no other controller is on its bus */
    uint64_t write_end; /* of its next bytes on RS-485; 0 while it does not send */
    size_t written;     /* bytes of that frame */
} port_t;

/* A link: a CAN bus, an RS-485 line, a network for datagrams, or a gateway. */
struct wire {
    quoring_rig_t *rig;
    uint8_t number;
    const quoring_can_t *can; /* or NULL */
    uint32_t baud;            /* or 0 */
    bool is_gateway;

    port_t *sender; /* of the frame on the CAN bus, or NULL */
    unsigned sent_mailbox;
    uint64_t frame_begin, frame_end;
    uint64_t next_foreign, foreign_end; /* the arrival of a foreign frame, and the end of the last */
    uint64_t foreign_random;

    uint8_t fault, faulty_id;
    uint64_t fault_end; /* NEVER if the test decides */
    bool is_open;       /* the loose contact */
    uint64_t contact_change;
};

/* The controller is reached only through these, so that the files rig*.c link without it. */
typedef struct {
    void (*open)(board_t *board);
    void (*run_cycle)(board_t *board);
    void (*hear[MAX_LINKS])(const quoring_can_frame_t *frame, uint8_t flags);
    void (*waits_for)(char *text, size_t size);
} controller_calls_t;

/* Names the history of a machine, which restarts with each rescue. */
typedef struct {
    uint32_t cluster; /* 0 until an entry is committed */
    unsigned rescues;
} lineage_t;

/* What the simulator knows of a log. It goes with the board when that is taken out. */
typedef struct {
    bool is_foreign; /* it is from another lineage, so it is not compared with the history */
    lineage_t lineage; /* of a foreign one */
    bool may_be_rescued; /* its board has restarted itself, and no node has started since */
    quoring_status_t before_restart;
} log_notes_t;

/* A board, or a device that is not a node. A device has no node, no flash and no output. */
struct board {
    quoring_rig_t *rig;
    uint8_t id;
    bool is_on;
    quoring_rig_device_t device;
    uint8_t bus; /* of a device; 0 for a board */
    uint8_t firmware;
    uint32_t chip_id;
    quoring_config_t config;
    quoring_app_t app; /* as `boot` has set it; that of `config` has the simulator's callbacks */
    void (*on_deadline)(void *context, uint64_t time_us); /* as `boot` has set it, too */
    void *memory; /* NULL until the firmware has called `boot` */
    size_t memory_size;
    quoring_t *node;
    quoring_witness_t *witness;
    qrig_chip_t chip; /* it has failed if the power of the board has, within this turn */
    size_t chip_size;
    quoring_flash_t chip_form; /* as `boot` has set it, with the page of the id */
    uint8_t buttons;
    log_notes_t log;
    port_t ports[MAX_LINKS];
    quoring_links_t links;

    uint64_t next_turn;
    uint64_t second_turn; /* or NEVER */
    uint64_t busy_end;  /* its program is blocked until then */
    uint64_t stall_end; /* and so are its interrupts: by an erase, or the time that a callback spends */
    uint64_t control_begin; /* from then on, its interrupts run in a stall; 0 without a controller */
    uint64_t erase_end;     /* of the erase in the background; 0 for none */
    uint32_t erase_offset;
    unsigned erase_polls;   /* in this turn */
    unsigned starts;
    quoring_status_t status; /* after its last turn; of a witness, only `halt` */

    uint64_t drive_end_clock, lease_end;           /* what its timers have */
    uint64_t next_drive_end_clock, next_lease_end; /* what they get when it is no longer busy */
    bool are_timers_due;                           /* at `busy_end`, even without a cycle */

    uint64_t base_time, base_clock; /* a moment since which its clock has had this drift */
    uint32_t drift_ppm;
    uint32_t clock_reads; /* since the simulator has entered it */

    bool is_unplugged;
    bool is_hung;
    bool is_replaced; /* and has not recovered the log yet */
    bool cuts_next_erase;
    unsigned changes_to_cut; /* its power fails in that write or erase from now; 0 for none */
    uint8_t error_percent, receiver_error_percent;
    uint64_t power_back, plug_back, hang_end, errors_end; /* NEVER if the test decides */
    uint64_t receiver_end, sensor_end;                    /* these two faults act until then */
    uint32_t traced_faults;

    bool has_failed_start; /* its firmware has stopped, but it still acknowledges frames */
    bool must_restart;
    quoring_rig_repair_t *repair;

    bool is_applying;
    bool has_applied;    /* a command or a deadline, since its start */
    bool has_restored;   /* with the callback `restore`, since its start */
    uint64_t seen_index; /* at which it had `seen_state` */
    bytes_t seen_state;
};

/* What the first board with some firmware had at an entry. */
typedef struct {
    bytes_t state, response; /* `bytes` is NULL if no board has shown them */
    uint8_t board;
    bool has_restored;
} outcome_t;

typedef struct {
    bytes_t command;
    outcome_t outcomes[FIRMWARES];
} entry_t;

typedef struct variable {
    struct variable *next;
    void *address;
    const char *name;
    bytes_t first, copies[MAX_STATIONS];
    bytes_t at_change[MAX_BOARDS]; /* as each board's last `apply` or `on_deadline` has left it */
    byte_notes_t *notes;           /* for each byte, or NULL */
} variable_t;

enum { WATCHED_OUTPUTS = 8 };

/* The pin, or the frames with one identifier that end with the lease. */
typedef struct {
    uint64_t key;
    uint64_t seen_at; /* in the active node's `applies` */
    uint32_t token, sum;
    bool is_steady; /* it was the same the time before */
} output_notes_t;

/* What rig_strays.c knows of the current or last lease holder. */
typedef struct {
    const board_t *board;
    uint64_t applies;          /* counts the calls of `apply` and `on_deadline` on all holders */
    uint64_t state_changed_at; /* in `applies` */
    bytes_t state;             /* space for the state of any board before such a call */
    output_notes_t outputs[WATCHED_OUTPUTS];
    unsigned output_count;
} holder_notes_t;

struct quoring_rig {
    quoring_rig_config_t config;
    const controller_calls_t *controller; /* or NULL */
    void (*control)(uint64_t now_us);
    void (*hear_in_stall)(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags); /* or NULL */
    uint64_t now;
    uint64_t random;
    char failure[SENTENCE_BYTES];
    board_t boards[MAX_STATIONS]; /* the devices follow the boards */
    uint8_t stations;
    variable_t *variables;
    uint64_t next_operation;
    uint64_t last_drive; /* when a board last said that it drives */

    wire_t wires[MAX_LINKS];
    uint8_t links;
    quoring_rig_origin_t origin; /* of the frame that is being delivered */
    FILE *bus_log;               /* or NULL */

    uint32_t faults;
    uint64_t next_fault;
    uint64_t loss_end, sparks_end, sensor_end, lag_end; /* the faults act until then */
    uint64_t lag_us;
    unsigned checks_to_blank; /* that must find the cluster healthy; 0 if no blank board waits */

    oracle_t *oracle; /* or NULL */
    FILE *trace;      /* or NULL */
    uint32_t traced_faults;

    lineage_t lineage;
    entry_t *history; /* by index */
    size_t history_size;
    uint64_t last_command; /* its index */
    bytes_t saved;         /* space for the callback `save` */

    holder_notes_t holder;
    char strays[256]; /* space for qrig_name_strays() */
};

static inline uint64_t earlier(uint64_t one, uint64_t other) { return one < other ? one : other; }
static inline uint64_t later(uint64_t one, uint64_t other) { return one > other ? one : other; }
static inline bool is_device(const board_t *station) { return station->id >= station->rig->config.nodes; }
static inline bool holds_lease(const board_t *board) { return board->rig->now < board->lease_end; }
static inline bool runs_node(const board_t *board) { return (board->node || board->witness) && !board->status.halt; }

#if defined(__GNUC__)
#define LIKE_PRINTF __attribute__((format(printf, 2, 3)))
#else
#define LIKE_PRINTF
#endif

/* rig.c */
LIKE_PRINTF void qrig_fail(quoring_rig_t *rig, const char *format, ...);
LIKE_PRINTF void qrig_trace(const quoring_rig_t *rig, const char *format, ...);
/* Returns NULL, and fails the run, if the simulator has no such board. */
board_t *qrig_board_with(quoring_rig_t *rig, uint8_t id);
uint32_t qrig_random(quoring_rig_t *rig, uint64_t limit);
uint64_t qrig_timeout(const quoring_rig_t *rig);
/* Lets time pass, and returns whether the simulator has not failed. */
bool qrig_advance(quoring_rig_t *rig, uint64_t us);

/* rig_board.c */
bool qrig_is_witness(const board_t *board);
bool qrig_has_controller(const board_t *board);
quoring_status_t qrig_status(board_t *board);
/* Returns the fencing token of a board; 0 unless it has the lease. */
uint32_t qrig_token(const board_t *board);
/* Starts the node in the memory of the board, and returns the result. */
int qrig_start_node(board_t *board);
/* Fails the run because a board has this fault, unless the test has asked to continue. */
void qrig_report_stop(board_t *board, const char *trouble, const char *cause);
/* Inspects a board after the library or the firmware has run, and returns whether it continues. */
bool qrig_inspect(board_t *board);
/* Records until when a board drives, and when it wants its next turn. */
void qrig_end_turn(board_t *board, uint64_t drive_end_clock, uint64_t next_clock);
/* Lets a board take its next turn at once, as an interrupt does. A device keeps its cycle. */
void qrig_wake(board_t *station);
void qrig_power_on(board_t *board);
void qrig_power_off(board_t *board);
uint64_t qrig_next_turn(const board_t *board);
void qrig_take_turn(board_t *board);
void qrig_operate(board_t *board);

/* rig_spares.c */
/* Checks whether the log of a node that has just started was erased or rescued. */
void qrig_examine_log(board_t *board);

/* rig_device.c */
void qrig_start_device(board_t *device);
void qrig_step_device(board_t *device);

/* rig_clock.c */
uint64_t qrig_board_time(const board_t *board);
/* Blocks the program of a board for this long. A stall also blocks its interrupts. */
void qrig_block(board_t *board, uint64_t us);
void qrig_stall(board_t *board, uint64_t us);
uint64_t qrig_clock_at(const board_t *board, uint64_t time);
uint64_t qrig_time_at(const board_t *board, uint64_t clock);
uint64_t qrig_read_clock(void *board);
void qrig_set_drift(board_t *board, uint32_t ppm);

/* rig_variables.c */
/* Puts the variables of a board in place. */
void qrig_enter(board_t *board);
board_t *qrig_entered(void);
void qrig_reset_variables(quoring_rig_t *rig);
void qrig_free_variables(quoring_rig_t *rig);
bool qrig_is_named(const quoring_rig_t *rig, const void *address);
void qrig_check_own_state(const board_t *board);

/* rig_flash.c */
void qrig_connect_flash(board_t *board);
/* These two end an erase in the background, if there is one. The second tears its page. */
void qrig_await_erase(board_t *board);
void qrig_abort_erase(board_t *board);

/* rig_link.c */
void qrig_lay_wires(quoring_rig_t *rig);
int qrig_connect_links(board_t *board);
void qrig_reset_ports(board_t *station);
/* Returns when the next frame for a station arrives. */
uint64_t qrig_next_arrival(const board_t *station);
/* Returns whether the link of a port has this QUORING_LINK_... fault there. */
bool qrig_has_fault(const port_t *port, uint8_t fault);
bool qrig_has_second_link(const board_t *station);
/* Returns the wire that a port is on now; NULL for none. */
wire_t *qrig_wire_of(const port_t *port);
/* Returns how often a port gets a frame from this wire: once, unless a fault interferes. */
unsigned qrig_copies_for(const port_t *port, const wire_t *wire);
/* Does what is due on the links, and returns when the next thing is. */
uint64_t qrig_run_links(quoring_rig_t *rig);

/* rig_gateway.c */
void qrig_buffer_message(port_t *receiver, uint64_t sent, const void *bytes, size_t size);
size_t qrig_take_message(void *port, void *bytes, size_t size);
void qrig_clear_buffer(port_t *port);

/* rig_line.c */
quoring_rs485_t qrig_line_of(port_t *port);
uint64_t qrig_run_line(wire_t *line);

/* rig_bus.c */
uint64_t qrig_frame_us(const quoring_can_t *can, uint8_t flags, size_t size);
quoring_can_t qrig_can_of(port_t *port);
void qrig_empty_mailboxes(port_t *port);
/* Tells the waiting frames of a board until when their lease lasts. */
void qrig_note_lease(board_t *board);
uint64_t qrig_run_bus(wire_t *bus);

/* rig_errors.c */
typedef enum { FRAME_SENT, FRAME_DAMAGED, FRAME_UNACKNOWLEDGED } frame_fate_t;
/* Returns QUORING_BUS_ACTIVE, QUORING_BUS_PASSIVE or QUORING_BUS_OFF. */
int qrig_bus_state(const port_t *port);
void qrig_count_sending(port_t *port, frame_fate_t fate);
bool qrig_counts_missing_acknowledgement(const port_t *port);
/* Lets a receiver flag an error that only it has seen. Returns whether that destroys the frame. */
bool qrig_flag_error(port_t *port);
void qrig_count_bad_reception(port_t *port);
void qrig_count_good_reception(port_t *port);
/* Tells a controller that is bus-off of a frame that has kept the bus busy. */
void qrig_delay_recovery(port_t *port, uint64_t frame_us);

/* rig_history.c */
void qrig_watch_app(board_t *board);
void qrig_check_first_state(board_t *board);
/* Returns the likely cause of different states. */
const char *qrig_explain_difference(bool has_restored);
void qrig_check_state(board_t *board, const quoring_status_t *status);
/* Begins a new lineage, which has the entries up to this one. */
void qrig_forget_history(quoring_rig_t *rig, uint64_t last);
void qrig_free_history(quoring_rig_t *rig);

/* rig_strays.c */
/* Call these around `apply` and `on_deadline`. */
void qrig_before_change(board_t *board);
void qrig_after_change(board_t *board);
/* Takes the present value of an output. `key` tells it from the other outputs. */
void qrig_note_output(board_t *board, uint64_t key, const void *bytes, size_t size);
/* Returns a space and a sentence that names the stray bytes, or "" if there are none. */
const char *qrig_name_strays(quoring_rig_t *rig);
/* Fails the run if an output depends on stray bytes. Otherwise, warns of them once in a program. */
void qrig_check_strays(quoring_rig_t *rig);

/* rig_faults.c */
void qrig_set_faults(quoring_rig_t *rig, uint32_t faults);
void qrig_cut_power(board_t *board);
/* Begins and ends the faults that are due, and returns when the next one is. */
uint64_t qrig_run_faults(quoring_rig_t *rig);
bool qrig_has_bad_receiver(const board_t *station);
/* Returns the QUORING_FAULT_... bits of a station, without those of the whole machine. */
uint32_t qrig_own_faults(const board_t *station);
uint32_t qrig_shared_faults(const quoring_rig_t *rig);
/* Writes the faults that have begun or ended since the last call to the trace. */
void qrig_trace_faults(quoring_rig_t *rig);

/* rig_oracle.c */
/* Runs the availability checker, and returns when it must run next. */
uint64_t qrig_run_oracle(oracle_t *oracle, bool may_faults_differ);

/* rig_recovery.c */
board_t *qrig_leader(quoring_rig_t *rig);
/* Returns a board that has a fault, recovers, or follows no leader; NULL for none. */
board_t *qrig_unhealthy_board(quoring_rig_t *rig);

#endif

/* The controller's internals. Programs do not include it. */
#ifndef QUORING_CONTROLLER_PARTS_H
#define QUORING_CONTROLLER_PARTS_H

#include "quoring_controller.h"
#include "quoring_service.h"

enum { QCTL_MS = 1000, QCTL_SECOND = 1000 * QCTL_MS };
enum { QCTL_BUSES = 2 };

/* The service is reached only through these, so that a program without it does not link it. */
typedef struct {
    int (*open)(void);
    /* Returns QUORING_OK when `cluster` is set, QUORING_BUSY until then, or an error. */
    int (*find_cluster)(void);
    void (*hear)(const quoring_can_frame_t *frame, uint8_t flags);
    void (*step)(void);
} qctl_service_calls_t;

/* So are the command inputs. */
typedef struct {
    int (*open)(void);
    void (*hear)(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags);
    void (*check)(void);
    void (*forward)(void);
} qctl_queue_calls_t;

/* Single bytes come first, where a Cortex-M0 reaches them with one instruction. */
typedef struct {
    bool has_wrong_setting;
    bool is_control_fit;
    bool is_margin_declared; /* by quoring_port_margin_us() */
    bool needs_cycle; /* at once, for a new request or a longer lease */
    uint8_t service_flags;
    uint32_t health_id; /* 0 without the service */
    quoring_reason_t reason;
    quoring_warning_t warning;

    const quoring_board_t *board;
    quoring_config_t *config;
    quoring_control_t *control;
    int (*start)(quoring_t **, void *, size_t, const quoring_config_t *);
    void (*earlier_idle)(void *context); /* the hook that the configuration had, or NULL */
    const qctl_service_calls_t *volatile service; /* or NULL */
    const qctl_queue_calls_t *volatile queue;     /* or NULL */

    quoring_input_t *volatile inputs;
    quoring_output_t *outputs;
    quoring_command_t *commands; /* those that are in flight or have just ended */

    quoring_t *node; /* NULL until it has started, and after it was stopped for a repair */
    int error;       /* why the node has not started, or has halted */

    uint64_t now_us;
    uint64_t pin_end_us;
    uint64_t port_end_us; /* this and the next are the port's last report */
    uint32_t port_margin_us;
    quoring_lease_use_t lease_use;
    quoring_cycle_t rules;
} qctl_t;

typedef struct {
    const quoring_command_input_t *volatile input;
    uint32_t heard_us; /* the low half of the earliest time at which it can have arrived */
    volatile uint8_t command[1 + QUORING_DATA_BYTES];
} qctl_queued_t;

/* The frames of the command inputs. The interrupt increments `heard`, and the loop the other
 * counts. */
typedef struct {
    quoring_command_input_t *volatile inputs;
    const quoring_command_input_t *volatile overflowed; /* or NULL */
    volatile uint32_t heard, forwarded;
    uint32_t stamped, stamped_us;
    quoring_frame_gate_t gate;
    qctl_queued_t frames[QUORING_QUEUED_FRAMES];
} qctl_queue_t;

/* The last announcement of another board, as the interrupt leaves it. */
typedef struct {
    volatile uint32_t announced;
    volatile bool is_new;
} qctl_peer_t;

enum { QCTL_ANNOUNCEMENT, QCTL_HEALTH, QCTL_REASON, QCTL_SERVICE_FRAMES };

typedef struct {
    uint8_t pressed; /* by quoring_controller_press() */
    bool has_id_page, is_id_loaded;
    volatile bool heard_reason;
    quoring_command_t adding;

    uint64_t due_us[QCTL_SERVICE_FRAMES][QCTL_BUSES];
    quoring_diagnosis_t diagnosis;
    qctl_peer_t peers[QUORING_SERVICE_BOARDS];
    quoring_service_t rules;
} qctl_service_t;

/* These are all variables of the controller. The C simulator gives each board its own copies. */
extern qctl_t qctl;
extern qctl_queue_t qctl_queue;
extern qctl_service_t qctl_service;

static inline bool qctl_runs(void) { return qctl.node && !qctl.error; }
static inline uint64_t qctl_earlier(uint64_t one, uint64_t other) { return one < other ? one : other; }

/* controller.c */
uint64_t qctl_read_clock(void);
uint32_t qctl_election_timeout(void);
void qctl_idle(void *context);
/* Returns quoring_drive_end(), without counting as a read by the product. */
uint64_t qctl_lease_end(void);
/* Notes an end that the product has passed for the pin or a frame. */
void qctl_note_wanted_end(uint64_t end_us);
/* Call the first and the last before and after passing an end to the port, which may call the
 * second. The last returns whether the lease may have been too short for the port. */
void qctl_expect_port_end(void);
void quoring_controller_note_port_end(uint64_t end_us, uint32_t margin_us);
bool qctl_check_port_margin(uint64_t end_us);

/* controller_frames.c */
int qctl_check_frames(void);
/* Collects the new frames, and reports to the library all inputs and outputs. */
void qctl_take_inputs(void);
void qctl_clear_counts(void);
/* Returns whether one of the first `size` bytes is not 0. */
bool qctl_has_data(const quoring_output_t *output, uint8_t size);
/* Sends a frame if `*due_us` has come, and then moves that time on. */
void qctl_repeat(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us, uint32_t period_us,
                 uint64_t *due_us);
/* Returns when the next output is due. */
uint64_t qctl_send_outputs(void);

/* controller_commands.c */
/* Waits for the request that a slot has just got. */
void qctl_await(quoring_command_t *command);
void qctl_collect_results(void);

/* controller_text.c */
void qctl_write_warning(char *text, size_t size);

/* service_buttons.c */
void qctl_take_buttons(quoring_service_facts_t *facts);

/* service_frames.c */
void qctl_hear_announcement(const quoring_can_frame_t *frame, uint8_t flags);
void qctl_take_announcements(quoring_service_facts_t *facts);
void qctl_send_service_frames(const quoring_service_orders_t *orders);

/* service_id.c */
int qctl_find_cluster(void);
/* Gives a blank board this id. */
int qctl_adopt_cluster(uint32_t cluster);
int qctl_store_cluster(uint32_t cluster);

#endif

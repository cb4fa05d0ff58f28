/* What the sources of the controller share. Programs do not include it. */
#ifndef QUORING_CONTROLLER_PARTS_H
#define QUORING_CONTROLLER_PARTS_H

#include "quoring_controller.h"

enum { QCTL_MS = 1000, QCTL_SECOND = 1000 * QCTL_MS };
enum { QCTL_BUSES = 2, QCTL_BOARDS = 8 };

/* The service is reached only through these, so that a program without it does not link it. */
typedef struct {
    int (*open)(void);
    /* Returns QUORING_OK when `cluster` is set, QUORING_BUSY until then, or an error. */
    int (*find_cluster)(void);
    void (*hear)(const quoring_can_frame_t *frame, uint8_t flags);
    void (*step)(void);
} qctl_service_calls_t;

/* Single bytes come first, where a Cortex-M0 reaches them with one instruction. */
typedef struct {
    bool has_wrong_setting;
    bool is_control_fit;
    bool has_request; /* that the node has not been polled for */
    quoring_reason_t reason;

    const quoring_board_t *board;
    quoring_config_t *config;
    quoring_control_t *control;
    int (*start)(quoring_t **, void *, size_t, const quoring_config_t *);
    void (*earlier_idle)(void *context); /* the hook that the configuration had, or NULL */
    const qctl_service_calls_t *volatile service; /* or NULL */

    quoring_input_t *volatile inputs;
    quoring_output_t *outputs;
    quoring_command_t *commands; /* those that are on their way or have just ended */

    quoring_t *node; /* NULL until it has started, and after it was stopped for a repair */
    int error;       /* why the node has not started, or has halted */

    uint64_t now_us;
    uint64_t inputs_us; /* when the inputs were last taken */
    uint64_t pin_end_us;
} qctl_t;

/* What a board has last heard of another one. */
typedef struct {
    volatile uint32_t cluster; /* 0 if that board has no log */
    volatile bool is_new;
    uint64_t heard_until_us;
} qctl_peer_t;

typedef struct {
    uint8_t level, sample; /* the buttons after debouncing, and before */
    bool follows_release;
    uint64_t level_us, sample_us;
} qctl_buttons_t;

enum { QCTL_ANNOUNCEMENT, QCTL_HEALTH, QCTL_REASON, QCTL_SERVICE_FRAMES };

typedef struct {
    uint32_t health_id;
    uint8_t flags;
    uint8_t pressed; /* by quoring_controller_press() */
    bool has_id_page, is_id_loaded;
    qctl_buttons_t buttons;

    uint32_t heard_cluster; /* the last id that was announced, and since when no other was */
    uint64_t heard_cluster_us;
    uint64_t founding_until_us;
    uint64_t leader_until_us; /* a leader was known shortly before this time */
    quoring_command_t adding;

    uint64_t due_us[QCTL_SERVICE_FRAMES][QCTL_BUSES];
    quoring_diagnosis_t diagnosis;
    qctl_peer_t peers[QCTL_BOARDS];
} qctl_service_t;

/* These are all variables of the controller. The rig gives each board its own copies. */
extern qctl_t qctl;
extern qctl_service_t qctl_service;

static inline bool qctl_runs(void) { return qctl.node && !qctl.error; }
static inline uint64_t qctl_earlier(uint64_t one, uint64_t other) { return one < other ? one : other; }

/* controller.c */
uint64_t qctl_read_clock(void);
uint32_t qctl_election_timeout(void);
void qctl_idle(void *context);
/* Returns the status of the node; without a node, that of one without a log and a leader. */
quoring_status_t qctl_status(void);

/* controller_frames.c */
int qctl_check_frames(void);
void qctl_take_inputs(void);
void qctl_clear_counts(void);
/* Returns the first input that is missing, or the first output that cannot be sent. */
quoring_reason_t qctl_missing_frame(void);
/* Sends a frame if `*due_us` has come, and then moves that time on. */
void qctl_repeat(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us, uint32_t period_us,
                 uint64_t *due_us);
/* Returns when the next output is due. */
uint64_t qctl_send_outputs(void);

/* controller_commands.c */
/* Lets a place that is free wait for a request. */
void qctl_await(quoring_command_t *command, quoring_request_t request);
void qctl_collect_results(void);

/* service_buttons.c */
/* Returns the button that has just been released after it was held, or 0. */
uint8_t qctl_held_button(void);

/* service_frames.c */
void qctl_hear_announcement(const quoring_can_frame_t *frame, uint8_t flags);
void qctl_take_announcements(void);
bool qctl_hears_a_board(void);
bool qctl_others_have_no_log(void);
/* Announces the id of the cluster, or 0 for a board without a log. */
void qctl_announce(uint32_t cluster);
void qctl_send_health(void);

/* service_id.c */
int qctl_find_cluster(void);
int qctl_store_cluster(uint32_t cluster);

#endif

/* The controller's internals. Programs do not include it.
 *
 * These sources keep the product's structures and the queues of the interrupts. The cycle and all
 * its rules are in the library, which reaches them through quoring_binding.h. */
#ifndef QUORING_CONTROLLER_PARTS_H
#define QUORING_CONTROLLER_PARTS_H

#include "quoring_controller.h"

enum { QCTL_BUSES = 2 };

/* The bits of `own.traits` in an input. Only the loop writes them. */
enum { QCTL_MONITORED = 1, QCTL_MATCHED = 2, QCTL_LIVE = 4, QCTL_HAS_OWN_FRAME = 8 };

/* A program links its optional parts only through these, so it needs only their sources. */
typedef void qctl_listener_t(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags);

typedef struct {
    int (*check)(void);
    qctl_listener_t *hear;
} qctl_receiver_t;

typedef struct {
    int (*check)(void);
    void (*update)(void);
} qctl_timer_calls_t;

/* Single bytes come first, where a Cortex-M0 reaches them with one instruction. */
typedef struct {
    bool has_wrong_setting;
    bool has_request; /* since the start of `control` */
    bool uses_pin;
    uint8_t service_flags;
    uint32_t health_id; /* 0 without maintenance */

    quoring_control_t *control;
    int (*start)(quoring_t **, void *, size_t, const quoring_config_t *);
    void (*earlier_idle)(void *context); /* the hook that the configuration had, or NULL */
    qctl_listener_t *volatile hear_for_service; /* or NULL */
    const qctl_receiver_t *volatile queue;      /* or NULL */

    quoring_input_t *volatile inputs;
    quoring_output_t *outputs;
    quoring_command_t *commands; /* those that are in flight or have just ended */

    /* These are NULL unless the program adds such a part. */
    quoring_match_t *volatile matches;
    const qctl_receiver_t *volatile matcher;
    quoring_timer_t *timers;
    const qctl_timer_calls_t *timer_calls;
    quoring_change_t *changes;
    void (*find_change)(const quoring_output_t *output, quoring_binding_output_t *facts);
    void (*note_sent)(const quoring_output_t *output);
    const char *mistake; /* in the settings of such a part, which links its own texts */

    quoring_binding_t binding;
    quoring_pin_t pin; /* that of the board, which the added ones follow */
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
    bool (*is_repeat)(const void *command, size_t size);
    void (*filter)(quoring_binding_queued_t *oldest); /* calls `is_repeat`; or NULL */
    qctl_queued_t frames[QUORING_QUEUED_FRAMES];
} qctl_queue_t;

typedef struct {
    quoring_binding_inbox_t inbox;
    quoring_binding_service_t state;
} qctl_service_t;

/* These are all variables of the controller. The C simulator gives each board its own copies. */
extern qctl_t qctl;
extern qctl_queue_t qctl_queue;
extern qctl_service_t qctl_service;

static inline const quoring_board_t *qctl_board(void) { return (const quoring_board_t *)qctl.binding.board; }

/* Returns the match of an input or a command input, or NULL. */
static inline quoring_match_t *qctl_match_of(const void *input)
{
    quoring_match_t *match = qctl.matches;
    while (match && match->own.input != input) match = match->own.next;
    return match;
}

/* Returns the identifier bits that an input with this match compares. `match` may be NULL. */
static inline uint32_t qctl_id_mask(const quoring_match_t *match) { return match && match->id_mask ? match->id_mask : UINT32_MAX; }

/* Returns whether a frame is for the input with this identifier. `match` may be NULL. */
static inline bool qctl_matches(const quoring_match_t *match, uint32_t id, const quoring_can_frame_t *frame)
{
    if ((frame->id ^ id) & qctl_id_mask(match)) return false;
    return !match || !match->mask || (match->position < frame->size && (frame->data[match->position] & match->mask) == match->value);
}

/* controller.c. A port calls it with the end that it has got for the pin or a frame. */
void quoring_controller_note_port_end(uint64_t end_us, uint32_t margin_us);

/* controller_frames.c */
int qctl_check_frames(void);
/* Stores a frame in the interrupt, unless it is too short. `match` may be NULL. */
void qctl_store_frame(quoring_input_t *input, quoring_match_t *match, const quoring_can_frame_t *frame);
/* Also takes the input's new frame. */
void *qctl_next_input(void *previous, quoring_binding_input_t *facts);
void *qctl_next_output(void *previous, quoring_binding_output_t *facts);
void qctl_clear_counts(void);
/* Returns whether one of the first `size` bytes is not 0. */
bool qctl_has_data(const quoring_output_t *output, uint8_t size);

/* controller_commands.c */
void qctl_collect_results(void);

/* controller_text.c */
void qctl_write_warning(char *text, size_t size);

#endif

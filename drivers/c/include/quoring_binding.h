/* The interface between the sources in ports/controller and the controller in the library. A product
 * uses quoring_controller.h instead. Zero-initialize all state. */
#ifndef QUORING_BINDING_H
#define QUORING_BINDING_H

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

/* quoring_controller.h describes these two. */
typedef struct {
    uint32_t id;
    int error;
    uint8_t kind, bus, cause;
} quoring_reason_t;

typedef struct {
    uint32_t id, value;
    uint8_t kind, bus;
} quoring_warning_t;

/* ---- The product's frames and pins, as the callbacks describe them --------------------------- */

typedef struct {
    uint64_t memory[3];
} quoring_input_history_t;

typedef struct {
    uint32_t id;
    uint8_t size, flags, bus;
} quoring_binding_frame_t;

/* An input or a command input. The pointers are NULL for the latter. */
typedef struct {
    quoring_binding_frame_t frame;
    uint32_t timeout_us;
    uint8_t last_size; /* of its last frame, plus 1; 0 before the first frame */
    bool has_frame, is_monitored, has_overflowed;
    bool is_live; /* it receives a live output, whose period is in `timeout_us` */
    quoring_input_history_t *history;
    uint64_t *age_us;
    bool *is_missing;
} quoring_binding_input_t;

typedef struct {
    quoring_binding_frame_t frame;
    uint32_t period_us, min_interval_us;
    bool has_changed; /* it is sent on a change, and differs from its last frame */
    bool has_data;    /* a byte is not 0, even beyond `size` */
    const uint8_t *data;
    uint64_t *due_us;
} quoring_binding_output_t;

typedef struct {
    uint64_t memory[4];
} quoring_pin_state_t;

typedef struct {
    void (*drive_until)(uint64_t end_us); /* or NULL */
    uint32_t release_us, min_off_us;
    quoring_pin_state_t *state;
} quoring_binding_pin_t;

typedef struct {
    uint64_t memory[4];
} quoring_timer_state_t;

/* The oldest frame in the queue of the command inputs. `size` is that of its command. */
typedef struct {
    quoring_binding_frame_t frame;
    uint32_t within_us, age_us;
    uint32_t queued, capacity;
    bool has_filter, is_repeat;
    uint8_t command[1 + 64];
} quoring_binding_queued_t;

/* ---- The callbacks ------------------------------------------------------------------------------
 * A `next_` function describes the item after `previous`, or the first one after NULL. It returns
 * that item, or NULL at the end. */

typedef struct {
    int (*start)(void); /* sets `node` */
    bool (*control)(uint64_t now_us); /* returns whether it has made a request */
    void *(*next_input)(void *previous, quoring_binding_input_t *input);
    void *(*next_output)(void *previous, quoring_binding_output_t *output);
    void *(*next_pin)(void *previous, quoring_binding_pin_t *pin); /* numbered from 0 */
    void (*note_sent)(void *output); /* the port has taken its frame */
} quoring_binding_calls_t;

typedef struct {
    void *(*next_input)(void *previous, quoring_binding_input_t *input);
    void (*stamp)(uint64_t now_us); /* once in each cycle, before the next two */
    bool (*peek)(quoring_binding_queued_t *oldest);
    void (*pop)(void);
} quoring_binding_queue_t;

/* ---- The state ------------------------------------------------------------------------------- */

typedef struct {
    const quoring_binding_calls_t *calls;
    const void *board; /* a quoring_board_t */
    quoring_config_t *config;
    uint32_t (*declared_margin_us)(void); /* or NULL */
    void (*tend_bus)(void);               /* or NULL */
    quoring_t *node;         /* NULL until it has started, and after it was stopped for a repair */
    uint32_t ignored_reads;  /* of the lease's end, by a simulator instead of the product */
    uint32_t port_margin_us; /* this and the next are the port's last report */
    uint64_t port_end_us;
    quoring_reason_t reason;
    quoring_warning_t warning;
    uint8_t pressed; /* the button that a maintenance tool has pressed */
    bool hides_lease; /* `control` must see that the pin has gone off */
    uint64_t memory[54];
} quoring_binding_t;

typedef struct {
    uint32_t memory[11];
} quoring_binding_inbox_t;

typedef struct {
    uint64_t memory[40];
} quoring_binding_service_t;

/* ---- The functions --------------------------------------------------------------------------- */

/* Each of these links its part of the library. */
int quoring_binding_add_service(quoring_binding_t *binding, quoring_binding_service_t *service, quoring_binding_inbox_t *inbox,
                                uint32_t health_id, uint8_t flags);
int quoring_binding_add_queue(quoring_binding_t *binding, const quoring_binding_queue_t *queue);

/* `error` is the result of the caller's own checks. Returns it, or that of the library's checks. */
int quoring_binding_open(quoring_binding_t *binding, int error);

/* Runs one cycle, and returns the time of the next one. */
uint64_t quoring_binding_step(quoring_binding_t *binding);

/* Stores a frame for the maintenance part, if it is one of its own. Interrupt-safe. */
int quoring_binding_hear(quoring_binding_inbox_t *inbox, uint32_t health_id, const quoring_can_frame_t *frame);

/* Returns whether the cluster or maintenance reserves an identifier that matches in these bits. */
bool quoring_binding_overlaps(quoring_binding_t *binding, const quoring_binding_frame_t *frame, uint32_t mask);

/* Follows one deadline of the state, and returns its end on this board's clock. */
uint64_t quoring_binding_update_timer(quoring_t *node, quoring_timer_state_t *timer, uint64_t deadline_us);

bool quoring_binding_is_pin_on(quoring_binding_t *binding, uint8_t pin);

/* These implement the functions of quoring_controller.h with the same endings. */
int quoring_binding_unfit(quoring_binding_t *binding);
int quoring_binding_drive_pin(quoring_binding_t *binding, uint8_t pin, uint64_t until_us);
int quoring_binding_send(quoring_binding_t *binding, uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags,
                         uint64_t end_us);
quoring_request_t quoring_binding_submit(quoring_binding_t *binding, const void *command, size_t size, uint32_t within_us);

#ifdef __cplusplus
}
#endif
#endif

/* The logic of the controller's cycle. Only the sources in ports/controller call these functions: a
 * product uses quoring_controller.h. Zero-initialize all state. */
#ifndef QUORING_CYCLE_H
#define QUORING_CYCLE_H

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

typedef struct {
    uint64_t memory[23];
} quoring_cycle_t;

typedef struct {
    uint64_t memory[3];
} quoring_input_history_t;

typedef struct {
    uint64_t memory[3];
} quoring_frame_gate_t;

/* An input, an output or a queued frame in one cycle. */
typedef struct {
    uint32_t id;
    uint32_t timeout_us; /* of an input, or `within_us` of a queued frame; 0 for none */
    uint32_t age_us;     /* of a queued frame */
    uint8_t size, flags, bus;
    uint8_t last_size; /* size of an input's last frame plus 1; 0 before the first frame */
    bool has_data;     /* an input has a new frame, or an output has a byte that is not 0 */
    bool is_monitored;
    uint8_t free_percent; /* of the queue */
    uint8_t reserved[5];  /* zeros */
} quoring_frame_facts_t;

/* The uses of the lease's end since the last cycle. */
typedef struct {
    uint32_t own_reads;   /* nonzero results of quoring_drive_end() that were not for the product */
    uint32_t same_ends;   /* how often the product has passed that end for the pin or a frame */
    bool has_earlier_end; /* it has also passed an earlier one */
} quoring_lease_use_t;

/* Passes the settings, before the node starts. `health_id` is 0 without the service. */
int quoring_cycle_configure(quoring_cycle_t *cycle, const quoring_config_t *config, uint32_t election_timeout_us,
                            uint32_t release_us, uint32_t port_margin_us, uint32_t health_id, uint8_t flags);

/* Call these in this order. `node` is NULL until it has started. quoring_cycle_input() returns
 * whether the input is missing, and quoring_cycle_end() whether the fitness must be set again. */
int quoring_cycle_begin(quoring_cycle_t *cycle, uint64_t now_us);
int quoring_cycle_output(quoring_cycle_t *cycle, quoring_t *node, const quoring_frame_facts_t *output);
bool quoring_cycle_input(quoring_cycle_t *cycle, const quoring_frame_facts_t *input, quoring_input_history_t *history,
                         uint64_t *age_us);
int quoring_cycle_fitness(quoring_cycle_t *cycle, quoring_t *node, bool has_passed, quoring_reason_t *reason,
                          quoring_warning_t *warning);
bool quoring_cycle_end(quoring_cycle_t *cycle, uint64_t poll_us, uint64_t control_us);
uint64_t quoring_cycle_pin_end(quoring_cycle_t *cycle, quoring_t *node, uint64_t wanted_us);

/* Call the first after `control`, and the second after the port has got an end. Both return whether
 * they have found a margin for which the lease may have been too short. */
bool quoring_cycle_product_margin(quoring_cycle_t *cycle, quoring_t *node, const quoring_lease_use_t *use,
                                  uint64_t now_us);
bool quoring_cycle_port_margin(quoring_cycle_t *cycle, uint64_t margin_us);

/* Command slots. Submit and read return QUORING_BUSY unless the slot is free.
 * quoring_cycle_result() returns the same as quoring_result(), or QUORING_E_REQUEST for a free
 * slot. */
int quoring_cycle_submit(quoring_cycle_t *cycle, quoring_t *node, quoring_request_t *slot, const void *command,
                         size_t size, uint32_t within_us);
int quoring_cycle_read(quoring_t *node, quoring_request_t *slot);
int quoring_cycle_result(quoring_t *node, quoring_request_t *slot, void *response, size_t *size);

/* The command input queue. After each poll, update the gate, and then forward the oldest frame
 * until the result is not QUORING_OK. quoring_cycle_drop() reports a queue overflow. */
int quoring_cycle_update_gate(quoring_t *node, quoring_frame_gate_t *gate);
int quoring_cycle_forward(quoring_cycle_t *cycle, quoring_t *node, quoring_frame_gate_t *gate,
                          const quoring_frame_facts_t *frame, const void *command);
int quoring_cycle_drop(quoring_cycle_t *cycle, const quoring_frame_facts_t *frame);

#ifdef __cplusplus
}
#endif
#endif

/* The logic of the controller's service. Only the sources in ports/controller include this header:
 * a product uses quoring_controller.h. */
#ifndef QUORING_SERVICE_H
#define QUORING_SERVICE_H

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

enum { QUORING_SERVICE_BOARDS = 8 };

/* Zero-initialize it. */
typedef struct {
    uint64_t memory[24];
} quoring_service_t;

/* The board's status in one cycle. */
typedef struct {
    uint64_t now_us;
    uint32_t health_id, cluster, election_timeout_us;
    uint32_t announced[QUORING_SERVICE_BOARDS];
    int32_t error; /* why the node has not started, or has halted */
    uint32_t reason_id;
    uint8_t reason_kind, reason_bus;
    uint8_t heard; /* a bit for each board whose `announced` is new */
    uint8_t id, nodes;
    uint8_t buttons, pressed;
    bool heard_reason;
    uint8_t reason_cause;
    uint8_t reserved[11]; /* zeros */
} quoring_service_facts_t;

/* A frame to repeat once a second; none if `size` is 0. */
typedef struct {
    uint32_t id;
    uint8_t size, data[8];
} quoring_service_frame_t;

enum { QUORING_SERVICE_CREATE = 1, QUORING_SERVICE_RESCUE, QUORING_SERVICE_ERASE };

/* What the board must do in this cycle. */
typedef struct {
    quoring_service_frame_t announcement, reason;
    uint32_t join; /* the id to store, or 0 */
    bool commission, add_spares;
    uint8_t action; /* of a button, or 0 */
    uint8_t reserved[9];
} quoring_service_orders_t;

/* Runs one cycle. `node` is NULL until it has started. */
int quoring_service_step(quoring_service_t *service, quoring_t *node, const quoring_service_facts_t *facts,
                         quoring_service_orders_t *orders);

/* Returns the board that sent this announcement frame, and writes the announced value. Returns
 * QUORING_SERVICE_BOARDS for a reason frame, and otherwise a negative number. Interrupt-safe. */
int quoring_service_hear(uint32_t health_id, const quoring_can_frame_t *frame, uint32_t *announced);

/* Loads the machine id, or 0 for a blank board. Its flash page follows the node's pages. */
int quoring_service_load_id(const quoring_config_t *config, uint32_t *id);

/* Writes the first eight bytes of the page for this id. */
int quoring_service_id_page(uint32_t id, uint8_t *bytes);

#ifdef __cplusplus
}
#endif
#endif

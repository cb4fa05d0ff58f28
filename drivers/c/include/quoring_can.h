/* Quoring on CAN and CAN FD, beside other devices. The frequent messages take one frame.
 * The page can-bus.md of the manual says which identifiers, timeouts and share to choose. */
#ifndef QUORING_CAN_H
#define QUORING_CAN_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

enum { QUORING_CAN_EXTENDED = 1, QUORING_CAN_FD = 2 }; /* `flags`: 29 bits; up to 64 bytes */

/* The results of `state`. FAILED: the driver reports errors, as when its interface is down. */
enum { QUORING_BUS_ACTIVE, QUORING_BUS_PASSIVE, QUORING_BUS_OFF, QUORING_BUS_FAILED };

/* One filter with this mask accepts all 32 identifiers. For 11 bits, use its low 11 bits. */
#define QUORING_CAN_MASK 0x1FFFFFE0u

/* To add to the memory of a node or a witness. `frame` is the size of the largest message. */
#define QUORING_CAN_BYTES(nodes, frame) (768 + 2 * (frame) + ((nodes) - 1) * (640 + 3 * (frame)))

typedef struct {
    uint32_t id;  /* the number alone, without flags */
    uint8_t size; /* bytes, not the length code */
    uint8_t data[64];
} quoring_can_frame_t;

typedef struct {
    quoring_option_t option;
    void *context;

    /* The same on all nodes. */
    uint32_t first_id;      /* a multiple of 32: the cluster takes 32 identifiers in a row */
    uint32_t bit_rate;      /* the nominal one, in bit/s */
    uint32_t data_bit_rate; /* of CAN FD; 0 for the nominal one */
    uint8_t flags;
    uint8_t share;          /* percent of the bus that all nodes together may take; 0 for 25, or
                               up to 90 if the timeouts need more */

    /* This node. */
    bool keeps_order; /* the controller sends in the order of `send`, whatever the identifiers. If
                         it changes the order even of equal ones, let it hold one frame at a time */
    bool is_polled;   /* no interrupt tells of a frame: quoring_poll() then asks to be called
                         twice in the time of one. Otherwise, poll when a frame has arrived */
    /* Copies a frame to the controller, and returns 0. Returns QUORING_BUSY if that is full, and a
     * negative number if the frame is lost. It must not wait. */
    int (*send)(void *context, const quoring_can_frame_t *frame);
    /* Copies the next data frame, and returns 0; QUORING_BUSY if there is none. It must not wait.
     * Leave out this node's own frames, and those with the other length of identifier. */
    int (*receive)(void *context, quoring_can_frame_t *frame);
    /* Returns QUORING_BUS_..., in each poll. After bus-off, restart the controller here, unless it
     * does so itself. It may be NULL. */
    int (*state)(void *context);
} quoring_can_t;

/* Replaces `config->link`. The counters of the bus appear in quoring_counter() with `can_` before
 * their names, and its troubles in quoring_waits_for(). */
int quoring_add_can(quoring_config_t *config, const quoring_can_t *can);

/* Does the same for a cluster with a `key`, and keeps the frequent messages in one frame. With
 * quoring_add_can() and a key, each takes about ten. Use the same function on all nodes.
 * It brings its own code for keys, so define QUORING_NO_KEY to leave out the other. */
int quoring_add_sealed_can(quoring_config_t *config, const quoring_can_t *can);

/* The worst-case times of the flash that holds the log. The port for STM32 provides them. */
typedef struct {
    uint32_t write_us;         /* for 256 bytes */
    uint32_t erase_us;         /* for a page; 0 for FRAM */
    bool erases_in_background; /* `erase` returns QUORING_BUSY, and the program runs on meanwhile */
} quoring_flash_timing_t;

/* Sets `election_timeout_us` and `heartbeat_us` to the shortest values that hold on this flash and
 * bus, with the calculation of `quoring bound`. Call it last, when the configuration is complete.
 * If the boards have different flash, pass the timing of the slowest on all of them. Beside a
 * witness, all erases count as blocking.
 *
 * `bus_load` is the percentage of the bus that your own frames and other devices take, up to 75.
 * `release_us` is the time that the output takes to go off, as in quoring_board_t. Unless
 * `longest_gap_us` is NULL, it gets the longest time without an active node after that has failed.
 *
 * Returns QUORING_E_BUS if a link is not CAN, and QUORING_E_KEY for a key without
 * quoring_add_sealed_can(). After an error, the configuration is unchanged. */
int quoring_derive_timeouts(quoring_config_t *config, const quoring_flash_timing_t *flash, uint8_t bus_load,
                            uint32_t release_us, uint32_t *longest_gap_us);

#ifdef __cplusplus
}
#endif
#endif

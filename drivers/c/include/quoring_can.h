/* Quoring on a CAN or CAN FD bus shared with other devices. The frequent messages fit in one frame.
 * The guide's can-bus.md explains how to choose identifiers, timeouts and the bus share. */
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
    uint32_t id;  /* the identifier, without flag bits */
    uint8_t size; /* bytes, not the DLC */
    uint8_t data[64];
} quoring_can_frame_t;

typedef struct {
    quoring_option_t option;
    void *context;

    /* The same on all nodes. */
    uint32_t first_id;      /* a multiple of 32: the cluster uses 32 consecutive identifiers */
    uint32_t bit_rate;      /* nominal bit rate in bit/s */
    uint32_t data_bit_rate; /* for CAN FD; 0 for the nominal bit rate */
    uint8_t flags;
    uint8_t share;          /* maximum bus load of all nodes together, in percent; 0 for 25, or up
                               to 90 if the timeouts need more */

    /* This node. */
    bool keeps_order; /* the CAN controller transmits in FIFO order, whatever the identifiers. If it
                         reorders even equal identifiers, give it one frame at a time */
    bool is_polled;   /* there is no receive interrupt: quoring_poll() then asks to be called twice
                         per frame time. Otherwise, poll when a frame arrives */
    /* Copies a frame to the CAN controller, and returns 0. Returns QUORING_BUSY if the controller
     * is full, and a negative number if the frame is lost. It must not block. */
    int (*send)(void *context, const quoring_can_frame_t *frame);
    /* Copies the next data frame, and returns 0; QUORING_BUSY if there is none. It must not block.
     * Skip this node's own frames, and those with the other identifier length. */
    int (*receive)(void *context, quoring_can_frame_t *frame);
    /* Returns a QUORING_BUS_... value, and is called in each poll. After bus-off, restart the
     * controller here, unless it recovers automatically. It may be NULL. */
    int (*state)(void *context);
} quoring_can_t;

/* Replaces `config->link`. The bus counters appear in quoring_counter() with the prefix `can_`, and
 * bus faults in quoring_waits_for(). */
int quoring_add_can(quoring_config_t *config, const quoring_can_t *can);

/* Adds an authenticated CAN link, for a cluster with a `key`. The frequent messages still fit in
 * one frame, while with quoring_add_can() and a key each needs about ten. Use the same function on
 * all nodes. It has its own authentication code, so define QUORING_NO_KEY to drop the generic
 * code. */
int quoring_add_sealed_can(quoring_config_t *config, const quoring_can_t *can);

/* The worst-case timing of the log's flash. The STM32 port provides it. */
typedef struct {
    uint32_t write_us;         /* for 256 bytes */
    uint32_t erase_us;         /* for a page; 0 for FRAM */
    bool erases_in_background; /* `erase` returns QUORING_BUSY, and the program keeps running */
} quoring_flash_timing_t;

/* Sets `election_timeout_us` and `heartbeat_us` to the shortest values that this flash and bus
 * allow, as `quoring bound` calculates them. Call it last, when the configuration is complete. If
 * the boards have different flash, pass the timing of the slowest on all of them. With a witness,
 * all erases count as blocking.
 *
 * `bus_load` is the load from your own frames and other devices, in percent, up to 75. `release_us`
 * is the output's turn-off time, as in quoring_board_t. Unless `longest_gap_us` is NULL, it
 * receives the worst-case output gap after the active node fails.
 *
 * Returns QUORING_E_BUS if a link is not CAN, and QUORING_E_KEY for a key without
 * quoring_add_sealed_can(). After an error, the configuration is unchanged. */
int quoring_derive_timeouts(quoring_config_t *config, const quoring_flash_timing_t *flash, uint8_t bus_load,
                            uint32_t release_us, uint32_t *longest_gap_us);

#ifdef __cplusplus
}
#endif
#endif

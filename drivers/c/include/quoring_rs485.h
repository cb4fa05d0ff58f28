/* Quoring on two-wire RS-485. A node listens before it sends, so no other protocol can share the
 * line. The guide's page on link formats gives the command throughput. */
#ifndef QUORING_RS485_H
#define QUORING_RS485_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

/* To add to the memory of a node or a witness. */
#define QUORING_RS485_BYTES(frame) (320 + 2 * (frame) + (frame) / 64)

typedef struct {
    quoring_option_t option;
    void *context;
    uint32_t baud;    /* timeouts that are too short for it are raised */
    uint32_t slot_us; /* the longest time from `write` until another node has read the first byte;
                         0 for four characters and 200 us. The same on all nodes */
    /* Copies up to `size` received bytes, and returns the count. It must not block. Poll as soon as
     * a byte has arrived, not only at the end of a message. */
    size_t (*read)(void *context, void *bytes, size_t size);
    /* Enables the transmitter, starts sending immediately, and disables it after the last stop bit.
     * It is called with the same bytes until it no longer returns QUORING_BUSY, and they stay valid
     * meanwhile. Returns 0, or a negative number if they are lost. */
    int (*write)(void *context, const void *bytes, size_t size);
} quoring_rs485_t;

/* Replaces `config->link`. */
int quoring_add_rs485(quoring_config_t *config, const quoring_rs485_t *line);

#ifdef __cplusplus
}
#endif
#endif

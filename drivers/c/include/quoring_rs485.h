/* Quoring on RS-485 with one pair of wires. A node listens before it sends, so no other protocol
 * can share the line. The formats of the links in the manual say how many commands it carries. */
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
    /* Copies up to `size` received bytes, and returns their number. It must not wait. Poll as soon
     * as a byte has arrived, not only at the end of a message. */
    size_t (*read)(void *context, void *bytes, size_t size);
    /* Begins to send at once with the transmitter on, and switches it off after the last stop bit.
     * It is called with the same bytes until it no longer returns QUORING_BUSY, and they stay in
     * place meanwhile. Returns 0, or a negative number if they are lost. */
    int (*write)(void *context, const void *bytes, size_t size);
} quoring_rs485_t;

/* Replaces `config->link`. */
int quoring_add_rs485(quoring_config_t *config, const quoring_rs485_t *line);

#ifdef __cplusplus
}
#endif
#endif

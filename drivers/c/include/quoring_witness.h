/* Two nodes and a witness: a voter without a log, for a small third board. The cluster survives the
 * loss of any one of the three. The guide's witness.md explains when to use one. */
#ifndef QUORING_WITNESS_H
#define QUORING_WITNESS_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The witness's memory. Add the bytes for CAN, RS-485 and a key. The nodes need nothing more. */
#define QUORING_WITNESS_BYTES 1024

typedef struct {
    quoring_option_t option;
    uint8_t id; /* of the witness, which counts in `nodes` */
} quoring_witness_option_t;

/* Call it on all boards, from the cluster's first start on. */
int quoring_add_witness(quoring_config_t *config, const quoring_witness_option_t *witness);

typedef struct quoring_witness quoring_witness_t; /* a pointer into your memory */

/* Returns the exact number of bytes that a witness needs. It may return 0 for an invalid
 * configuration. */
size_t quoring_witness_memory(const quoring_config_t *config);

/* Starts the witness, in place of quoring_start(). A program that calls only this links no log
 * code. Pass the nodes' configuration with the witness's `id`, and set `random`. It ignores `app`,
 * `log_pages` and `snapshot_pages`, and overwrites the first two pages of `flash`. */
int quoring_witness_start(quoring_witness_t **witness, void *memory, size_t size,
                          const quoring_config_t *config);

/* The same without the authentication code. With QUORING_NO_KEY, the name above maps to this. */
int quoring_witness_start_without_key(quoring_witness_t **witness, void *memory, size_t size,
                                      const quoring_config_t *config);

#ifdef QUORING_NO_KEY
#define quoring_witness_start quoring_witness_start_without_key
#endif

/* Like quoring_poll(), for a witness. Returns UINT64_MAX if the witness has halted. It erases both
 * pages for each new vote, such as when it stands in for a node. It blocks meanwhile, and calls
 * `idle`. */
uint64_t quoring_witness_poll(quoring_witness_t *witness);

/* Returns 0, or the error that halted the witness. */
int quoring_witness_halt(const quoring_witness_t *witness);

/* Like quoring_waits_for() and quoring_set_keys(), for a witness. */
int quoring_witness_waits_for(quoring_witness_t *witness, char *text, size_t size);
int quoring_witness_set_keys(quoring_witness_t *witness, const uint8_t *preferred, const uint8_t *other);

#ifdef __cplusplus
}
#endif
#endif

/* Two links as one, so that a broken wire does not stop the cluster. Each message is sent on both.
 * The page redundant-links.md of the manual says how to wire them, and what they cost.
 *
 *     static quoring_links_t links;
 *     quoring_add_can(&config, &bus_a);
 *     quoring_add_second_can(&config, &links, &bus_b);
 */
#ifndef QUORING_LINKS_H
#define QUORING_LINKS_H

#include "quoring_can.h"
#include "quoring_diagnosis.h"
#include "quoring_rs485.h"

#ifdef __cplusplus
extern "C" {
#endif

/* To add to the memory of a node or a witness, beside the bytes of each of the two links. */
#define QUORING_LINKS_BYTES 928

/* The configuration has space for one link, so the functions below copy both links here. Make it
 * static: it must last as long as the configuration is used. */
typedef struct {
    void *memory[20];
} quoring_links_t;

/* Each of these adds a second link to the one that `config` has: an added one, or else its `link`.
 * The start returns QUORING_E_SHARE if one of them alone is too slow for the timeouts. The
 * counters of the second one have `can2_` or `rs485_2_` before their names. */
int quoring_add_second_can(quoring_config_t *config, quoring_links_t *links, const quoring_can_t *can);
int quoring_add_second_rs485(quoring_config_t *config, quoring_links_t *links, const quoring_rs485_t *line);
int quoring_add_second_link(quoring_config_t *config, quoring_links_t *links, const quoring_link_t *link);

/* Does for both links what quoring_add_sealed_can() does for one. After that function, the others
 * above return QUORING_E_KEY. To have short tags on CAN beside another kind of link, make that one
 * the first. */
int quoring_add_second_sealed_can(quoring_config_t *config, quoring_links_t *links, const quoring_can_t *can);

enum { QUORING_FIRST_LINK, QUORING_SECOND_LINK };

/* `fault` clears within two heartbeat intervals, and the other fields within two election timeouts. */
typedef struct {
    uint32_t missing; /* one bit for each node of which it delivers much less or later than the other */
    uint8_t fault;    /* QUORING_CAUSE_...: what keeps this node from sending on the link */
    bool has_errors;  /* it has counted bus errors, a damaged message, or a frame of a stranger */
} quoring_link_status_t;

/* Tells how one of the two links works. Returns QUORING_E_ARGUMENT if the node has only one. */
int quoring_link_status(quoring_t *node, uint8_t link, quoring_link_status_t *status);

#ifdef __cplusplus
}
#endif
#endif

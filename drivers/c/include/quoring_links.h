/* Redundant links, so that a broken wire does not stop the cluster. Each message is sent on both.
 * The guide's redundant-links.md describes the wiring and the cost.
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

/* To add to the memory of a node or a witness, on top of what each link needs. */
#define QUORING_LINKS_BYTES 984

/* The configuration has space for one link, so the functions below copy both links here. Make it
 * static: it must stay valid as long as the configuration is used. */
typedef struct {
    void *memory[20];
} quoring_links_t;

/* Each of these adds a second link to the first: an added link, or else `config->link`. The start
 * returns QUORING_E_SHARE if either link alone is too slow for the timeouts. The second link's
 * counters have the prefix `can2_` or `rs485_2_`. */
int quoring_add_second_can(quoring_config_t *config, quoring_links_t *links, const quoring_can_t *can);
int quoring_add_second_rs485(quoring_config_t *config, quoring_links_t *links, const quoring_rs485_t *line);
int quoring_add_second_link(quoring_config_t *config, quoring_links_t *links, const quoring_link_t *link);

/* Like quoring_add_sealed_can(), for both links. After quoring_add_sealed_can(), the three
 * functions above return QUORING_E_KEY. For short authentication tags on CAN next to another kind
 * of link, make the other link the first. */
int quoring_add_second_sealed_can(quoring_config_t *config, quoring_links_t *links, const quoring_can_t *can);

enum { QUORING_FIRST_LINK, QUORING_SECOND_LINK };

/* `fault` clears within two heartbeat intervals, the others within two election timeouts. */
typedef struct {
    uint32_t missing; /* one bit for each node heard much less or later than on the other link */
    uint8_t fault;    /* QUORING_CAUSE_...: what keeps this node from sending on the link */
    bool has_errors;  /* it has counted bus errors, a corrupt message, or a foreign frame */
} quoring_link_status_t;

/* Reports the status of one of the two links. Returns QUORING_E_ARGUMENT if the node has only
 * one. */
int quoring_link_status(quoring_t *node, uint8_t link, quoring_link_status_t *status);

#ifdef __cplusplus
}
#endif
#endif

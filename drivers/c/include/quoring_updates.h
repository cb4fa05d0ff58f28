/* New firmware, board by board: versions of commands, and the comparison of the states.
 * The page firmware-updates.md of the manual has the steps. */
#ifndef QUORING_UPDATES_H
#define QUORING_UPDATES_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

#define QUORING_VERSIONS_BYTES 0 /* to add to the memory */
#define QUORING_DIGESTS_BYTES 0

#define QUORING_HOLD_AT_0 255 /* for `hold`: firmware without versions can be installed again */

typedef struct {
    quoring_option_t option;
    uint8_t known; /* the highest version of commands that this firmware knows */
    uint8_t hold;  /* the cluster goes no higher, which keeps the way back open; 0 for no hold. It
                      also does what quoring_start_holding_generations() does */
} quoring_versions_t;

/* Firmware without this addition knows version 0. The cluster uses a version from the entry on at
 * which all members know it. From then on, older firmware stops with QUORING_E_FIRMWARE. Let
 * `apply` and `on_deadline` change their rules, or a new field, only if quoring_entry() has the new
 * version. `on_deadline` sees 0 until the version rises with Quoring 0.1.5 or later on all members. */
int quoring_add_versions(quoring_config_t *config, const quoring_versions_t *versions);

/* Returns the version that all members know, or an error. Send commands in that form. */
int quoring_command_version(quoring_t *node);

#define QUORING_FIRMWARE_TIME 1u /* for `features`: its library has versions and time stamps */

/* Asks whether firmware that knows this version can run in the cluster; if not, the result is
 * QUORING_E_FIRMWARE. Ask before you install older firmware, and update no other node meanwhile.
 * Like quoring_read(), it waits for a leader. */
quoring_request_t quoring_check_firmware(quoring_t *node, uint8_t known, uint32_t features);

#define QUORING_NO_DIGESTS UINT32_MAX /* for `interval`: the states are not compared */

typedef struct {
    quoring_option_t option;
    uint32_t interval; /* entries, the same on all nodes; 0 for 256 */
    bool halts;        /* a node that differs from the majority stops with QUORING_E_DIVERGED */
} quoring_digests_t;

/* The nodes compare checksums of their states, without the zeros at the end. The leader reports a
 * difference in quoring_waits_for(), and as QUORING_EVENT_STATE_DIFFERS.
 *
 * Nodes with `app.state` do so without this call. With `save`, they need it: one poll then reads
 * the whole state.
 *
 * Beside nodes in C, the digest of a node in Rust must leave out those zeros, too. A leader that
 * does not compare states ignores the checksums of the others, and counts them as `damaged`. */
int quoring_add_digests(quoring_config_t *config, const quoring_digests_t *digests);

#ifdef __cplusplus
}
#endif
#endif

/* Rolling firmware updates: command versions, and state comparison between nodes. The guide's
 * firmware-updates.md describes the procedure. */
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
    uint8_t known; /* the highest command version that this firmware supports */
    uint8_t hold;  /* caps the cluster's version, so that a rollback stays possible; 0 for no cap */
} quoring_versions_t;

/* Firmware without this addition supports version 0. The cluster switches to a version at the first
 * entry at which all members support it. From then on, older firmware halts with
 * QUORING_E_FIRMWARE. `apply` and `on_deadline` may use new rules or change a new field only if
 * quoring_entry() reports the new version. `on_deadline` sees 0 until the version first rises. */
int quoring_add_versions(quoring_config_t *config, const quoring_versions_t *versions);

/* Returns the version that all members support, or an error. Send commands in that format. */
int quoring_command_version(quoring_t *node);

#define QUORING_FIRMWARE_TIME 1u /* for `features`: its library has versions and time stamps */

/* Checks whether firmware that supports this version can run in the cluster; if not, the result is
 * QUORING_E_FIRMWARE. Check before you install older firmware, and update no other node meanwhile.
 * Like quoring_read(), it waits for a leader. */
quoring_request_t quoring_check_firmware(quoring_t *node, uint8_t known, uint32_t features);

#define QUORING_NO_DIGESTS UINT32_MAX /* for `interval`: the states are not compared */

typedef struct {
    quoring_option_t option;
    uint32_t interval; /* entries, the same on all nodes; 0 for 256 */
    bool only_reports; /* a node that differs keeps answering and driving with its wrong state */
} quoring_digests_t;

/* Changes how the nodes compare checksums of their states, which exclude trailing zeros. By
 * default they do so every 256 entries, or less often above 4 KiB, and every 10 s while the log is
 * idle. One poll then reads the whole state. The leader reports a difference in
 * quoring_waits_for(), and as QUORING_EVENT_STATE_DIFFERS. A node that differs from the majority
 * halts with QUORING_E_DIVERGED.
 *
 * A small library cannot compare states. Its start fails with QUORING_E_FEATURE, unless the program
 * accepts that with QUORING_NO_DIGESTS.
 *
 * A leader that does not compare states counts the other nodes' checksums as `damaged`. */
int quoring_add_digests(quoring_config_t *config, const quoring_digests_t *digests);

#ifdef __cplusplus
}
#endif
#endif

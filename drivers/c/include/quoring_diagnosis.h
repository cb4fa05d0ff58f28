/* A node's current and last fault, as numeric codes and as an 8-byte health frame. The guide's
 * diagnostics.md lists the meaning and the remedy of each code. */
#ifndef QUORING_DIAGNOSIS_H
#define QUORING_DIAGNOSIS_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The codes are stable. Later versions may add more. */
enum {
    QUORING_CAUSE_NONE = 0,

    /* The node has halted. */
    QUORING_CAUSE_DUPLICATE_ID = 1,
    QUORING_CAUSE_FLASH_FAILED = 2,
    QUORING_CAUSE_STOPPED = 3,

    /* The link. */
    QUORING_CAUSE_OWN_IDENTIFIERS = 10,
    QUORING_CAUSE_STRANGER = 11,
    QUORING_CAUSE_BUS_OFF = 12,
    QUORING_CAUSE_WAS_BUS_OFF = 13,
    QUORING_CAUSE_DRIVER_ERRORS = 14,
    QUORING_CAUSE_ALONE = 15,
    QUORING_CAUSE_CANNOT_SEND = 16,
    QUORING_CAUSE_FIRST_LINK = 17,
    QUORING_CAUSE_SECOND_LINK = 18,
    QUORING_CAUSE_LOST_MESSAGES = 19,

    /* Settings and logs that differ between nodes. */
    QUORING_CAUSE_OTHER_KEY = 20,
    QUORING_CAUSE_OTHER_SETTINGS = 21,
    QUORING_CAUSE_OTHER_LOG = 22,
    QUORING_CAUSE_UNLISTED_NODE = 23,
    QUORING_CAUSE_NO_PROMISE = 25,
    QUORING_CAUSE_NOT_MEMBER = 26,

    /* The whole bus. */
    QUORING_CAUSE_BUS_ERRORS = 27,

    /* The application and the flash. */
    QUORING_CAUSE_STUCK_TIMER = 30,
    QUORING_CAUSE_OTHER_STATE = 31,
    QUORING_CAUSE_SLOW_APPLICATION = 32,
    QUORING_CAUSE_WORN_PAGES = 33,
    QUORING_CAUSE_LARGE_STATE = 34,
    QUORING_CAUSE_SNAPSHOT_FAILED = 35,
    QUORING_CAUSE_FULL_LOG = 36,
    QUORING_CAUSE_UNFIT = 37,

    /* The cluster. */
    QUORING_CAUSE_LOST_LOGS = 40,
    QUORING_CAUSE_NO_LEADER = 41,
    QUORING_CAUSE_LEADER_UNHEARD = 42,
    QUORING_CAUSE_MISSING_MEMBERS = 43,
    QUORING_CAUSE_MISSING_NEW_VOTERS = 44,
    QUORING_CAUSE_MISSING_RESPONSES = 45,
    QUORING_CAUSE_EMPTY_LOG = 46,
    QUORING_CAUSE_COMMISSION = 47,
    QUORING_CAUSE_NEW_CLUSTER = 48,
    QUORING_CAUSE_RECOVERING = 49,
    QUORING_CAUSE_WITNESS = 50,
    QUORING_CAUSE_CATCHING_UP = 51,

    /* Consequences of most other causes. */
    QUORING_CAUSE_LOST_LEASE = 60,
    QUORING_CAUSE_ELECTIONS = 61
};

typedef struct {
    uint32_t nodes; /* one bit for each affected node; 0 if only the node itself */
    uint8_t cause;
} quoring_trouble_t;

/* Zero it at each node start. Only the functions below may modify it. */
typedef struct {
    quoring_trouble_t present; /* most causes are normal for a moment: see `lasts` */
    quoring_trouble_t last;    /* the last fault that persisted or was counted, even if cleared */
    uint16_t count;            /* occurrences of `last` */
    bool lasts;                /* `present` has persisted for three election timeouts */
    uint8_t memory[45];
} quoring_diagnosis_t;

/* Updates the diagnosis. Call it about once per election timeout. It also works on a halted
 * node. */
int quoring_diagnose(quoring_t *node, quoring_diagnosis_t *diagnosis);

/* Like quoring_diagnose(), and fills the eight bytes of a health frame. Send it with your own base
 * identifier plus the node id, outside the cluster's 32. `quoring watch` decodes such frames. */
int quoring_health(quoring_t *node, quoring_diagnosis_t *diagnosis, uint8_t *data);

/* Describes a fault and its fix; the text is empty for QUORING_CAUSE_NONE. It is NUL-terminated and
 * truncated to `size` bytes; 256 are enough. The texts are linked only if you call this
 * function. */
int quoring_trouble_text(uint8_t cause, uint32_t nodes, char *text, size_t size);

#ifdef __cplusplus
}
#endif
#endif

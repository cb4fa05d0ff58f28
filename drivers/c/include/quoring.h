/* Quoring: a few boards agree on a small state, and keep it when some of them fail.
 *
 * For C99 and C++. There is no allocator, no thread and no global variable. A node lives in memory
 * that you give it, and works only while you call quoring_poll(). The manual is drivers/guide/c.md.
 *
 * Who may call what
 *  - quoring_may_drive(), quoring_drive_end() and quoring_drive_token(): any interrupt or task.
 *  - All other functions of a node: one caller at a time, such as the main loop or one RTOS task.
 *    Several tasks need a mutex. A call from one of your callbacks, or from an interrupt during
 *    another call, changes nothing and returns QUORING_E_CONTEXT.
 *  - Your callbacks run inside the functions of this header, never by themselves. The clock is
 *    called by most of them. The others are called by quoring_poll() and by functions that take
 *    `memory`.
 */
#ifndef QUORING_H
#define QUORING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define QUORING_VERSION 100       /* 0.1.0, as major * 10000 + minor * 100 + patch */
#define QUORING_RESPONSE_LIMIT 32 /* bytes of the longest response */
#define QUORING_NO_NODE 255       /* in place of the id of a node */

/* ---- Results ---------------------------------------------------------------------------------
 * Errors are negative. quoring_text() returns the cause of each and the way out. Later versions
 * may add errors. */

enum {
    QUORING_OK = 0,
    QUORING_BUSY = 1, /* not done yet: call again */

    /* The call is wrong. */
    QUORING_E_ARGUMENT = -1, /* a pointer is NULL or not aligned, or an id is out of range */
    QUORING_E_CONTEXT = -2,  /* called from a callback, or during another call */
    QUORING_E_REQUEST = -3,  /* there is no such request, or its result was fetched */

    /* A request has failed. Only after QUORING_E_UNKNOWN may it have taken effect. */
    QUORING_E_FULL = -10,       /* too many requests wait: fetch their results first */
    QUORING_E_TOO_LARGE = -11,  /* the command is larger than quoring_command_limit() */
    QUORING_E_UNKNOWN = -12,    /* the outcome is unknown */
    QUORING_E_NOT_LEADER = -13, /* only the leader takes this request */
    QUORING_E_NOT_MEMBER = -14, /* this node was removed, or not added yet */
    QUORING_E_TRY_AGAIN = -15,  /* a node does not respond, or a change is under way */
    QUORING_E_REFUSED = -16,    /* the members are impossible, or the feature is missing */
    QUORING_E_HALTED = -17,     /* the node has stopped: `halt` in its status says why */

    /* The configuration is wrong. */
    QUORING_E_VERSION = -20,  /* `size` is not set, or the header is newer than the library */
    QUORING_E_MEMORY = -21,   /* the memory is too small, or not aligned to 8 bytes */
    QUORING_E_CALLBACK = -22, /* a callback is missing */
    QUORING_E_NODES = -23,    /* `id`, `nodes` or `first_voters` */
    QUORING_E_SIZES = -24,    /* `frame`, `requests`, `parallel`, `sessions`, `frames_in_flight` */
    QUORING_E_TIMEOUTS = -25, /* the timeouts, or `lease_drift_ppm` */
    QUORING_E_KEY = -26,      /* the key is blank, or the library has no authenticated links */
    QUORING_E_GEOMETRY = -27, /* the word, the page, or the number of pages */
    QUORING_E_SNAPSHOT_SPACE = -28, /* the state does not fit into `snapshot_pages` */

    /* The node cannot start, or has stopped. */
    QUORING_E_FLASH = -40,        /* a callback of the flash failed */
    QUORING_E_NOT_BLANK = -41,    /* the flash holds other data */
    QUORING_E_OTHER_NODE = -42,   /* the log belongs to another node or cluster */
    QUORING_E_OTHER_BOARD = -43,  /* a board with another `chip_id` wrote the log */
    QUORING_E_OTHER_CONFIG = -44, /* the log was written with other settings */
    QUORING_E_CORRUPT = -45,      /* the log is damaged */
    QUORING_E_WORN_OUT = -46,     /* the flash is worn out */
    QUORING_E_FIRMWARE = -47,     /* newer firmware wrote the log or the snapshot */
    QUORING_E_CONFLICT = -48,     /* the leader has another committed entry */
    QUORING_E_DUPLICATE_ID = -49, /* another node has the same id */
    QUORING_E_SESSIONS = -50,     /* the other nodes have a larger `sessions` */
    QUORING_E_CLOCK = -51,        /* the clock went back */
    QUORING_E_RESTORE = -52,      /* the application cannot take the snapshot */
    QUORING_E_NO_LOG = -53        /* quoring_continue_after_loss() found no log to continue */
};

/* Returns a sentence about a result, for your log. Never NULL. */
const char *quoring_text(int result);

/* ---- What you provide ------------------------------------------------------------------------
 * Set each structure to zeros first. A field that stays 0 has the default that is named here. */

/* Flash, FRAM or a file for the log and two snapshots. It has log_pages + 2 * snapshot_pages pages.
 * Offsets count from its beginning. Each function returns 0, or a negative number if it failed. */
typedef struct quoring_flash {
    void *context;           /* passed to the functions */
    uint32_t page_size;      /* bytes that are erased at once */
    uint32_t word_size;      /* bytes that are written at once: a power of two up to 32 */
    uint16_t log_pages;      /* at least 3 */
    uint16_t snapshot_pages; /* for each of the two snapshots; at least 1 */
    bool overwrites;         /* FRAM, MRAM and files: there is no erasing */
    bool erases_to_zero;     /* an erased byte reads 0x00 instead of 0xFF */
    bool writes_in_order;    /* a power cut never keeps a word and loses an earlier one: true for
                                most flash inside a chip, false for SPI flash and files */
    bool reads_back;         /* check what was written, and give up pages that are worn out */
    /* Offset and size are multiples of 4. If error correction finds a torn word, return an error
     * instead of raising a fault. */
    int (*read)(void *context, uint32_t offset, void *bytes, size_t size);
    /* Writes whole words, and returns when they are written. `bytes` may be unaligned. */
    int (*write)(void *context, uint32_t offset, const void *bytes, size_t size);
    /* Erases a page. It may block, or return QUORING_BUSY: it is then called with the same offset
     * until it returns something else, and nothing is read or written meanwhile. NULL if the
     * medium `overwrites`. */
    int (*erase)(void *context, uint32_t offset);
    /* Makes all writes to a file durable. It may return QUORING_BUSY too. NULL for flash. */
    int (*sync)(void *context);
} quoring_flash_t;

/* The link to the other nodes. It may lose, repeat, damage and reorder frames. It must not split or
 * join them: for a byte stream, see quoring_serial.h. */
typedef struct quoring_link {
    void *context;
    /* Copies a frame for the node `to`, and returns 0. On a bus, all nodes may receive it. Returns
     * QUORING_BUSY if there is no space now: the frame is offered again later. Returns a negative
     * number if the frame is lost. */
    int (*send)(void *context, uint8_t to, const void *frame, size_t size);
    /* Copies the next received frame, at most `size` bytes, and returns its size. Returns 0 if
     * there is none. It must not wait. */
    size_t (*receive)(void *context, void *frame, size_t size);
} quoring_link_t;

/* The replicated state. The same commands must lead to the same state on all nodes, so `apply` must
 * not read clocks, sensors or random numbers. Put such values into the commands. */
typedef struct quoring_app {
    void *context;
    /* Applies a command, and returns the size of its response. `command` may be unaligned. After a
     * start, it is called again for the commands since the last snapshot. */
    size_t (*apply)(void *context, const void *command, size_t size,
                    uint8_t response[QUORING_RESPONSE_LIMIT]);
    /* Either the state is one piece of memory without pointers, and a snapshot is a copy of it.
     * Later firmware may append fields: they are 0 after a shorter snapshot was restored. */
    void *state;
    size_t state_size;
    /* Or you copy it in pieces. `save` copies up to `size` bytes from `offset` on, and returns
     * their number; 0 at the end. No command is applied meanwhile. `restore` takes the bytes in
     * order, and then a piece of size 0. It may begin again at offset 0 at any time. It returns 0,
     * or a negative number to stop the node. */
    size_t (*save)(void *context, size_t offset, void *bytes, size_t size);
    int (*restore)(void *context, size_t offset, const void *bytes, size_t size);
} quoring_app_t;

typedef struct quoring_config {
    size_t size; /* sizeof(quoring_config_t) */

    /* The same on all nodes. */
    uint32_t cluster;             /* a number that no other cluster nearby has */
    uint32_t first_voters;        /* one bit for each node that votes in a new cluster; 0 for all */
    uint32_t election_timeout_us; /* 0 for 1 s. Ten round trips or more, plus the longest time
                                     between two calls of quoring_poll() */
    uint32_t heartbeat_us;        /* 0 for a tenth of the election timeout */
    uint32_t lease_drift_ppm;     /* how much the rates of two clocks may differ, in millionths;
                                     0 for no output lease */
    uint16_t frame;               /* bytes of the largest frame: a multiple of 16 from 128 to 4096;
                                     0 for 256 */
    uint16_t sessions;            /* the sum of `parallel` of all nodes, or more; 0 for 8 */
    const uint8_t *key;           /* 16 secret random bytes that authenticate all frames, or NULL */
    uint8_t nodes;                /* the number of nodes, 1 to 8, with those that join later */

    /* This node. */
    uint8_t id;               /* 0 to nodes - 1 */
    uint8_t requests;         /* how many may wait for their results, 1 to 32; 0 for 4 */
    uint8_t parallel;         /* commands on their way at a time, 1 to 8 and at most `requests`;
                                 0 for 1. With more than 1, they take effect in any order */
    uint8_t frames_in_flight; /* to one node before its response, 1 to 16; 0 for 16 */
    uint32_t snapshot_after;  /* entries; 0 for 4096. Earlier if the log fills up */
    const void *chip_id;      /* the unique id of the chip, or NULL. With it, a copy of this flash
                                 does not start on another board */
    size_t chip_id_size;
    uint64_t random;          /* a new number from the chip's generator at each start; 0 for none */

    /* Returns microseconds since any moment. It never goes back, so extend a 32-bit counter. For
     * the output lease, it must also never stop, not even in a debugger. */
    uint64_t (*now_us)(void *context);
    void *clock_context;
    quoring_flash_t flash;
    quoring_link_t link;
    quoring_app_t app;
} quoring_config_t;

/* ---- Memory ---------------------------------------------------------------------------------- */

/* Declares memory for a node, for example: static QUORING_MEMORY(memory, 3, 256, 8, 4);
 * It suffices for 8 sessions, `parallel` = 1 and no key. */
#define QUORING_MEMORY(name, nodes, frame, log_pages, requests) \
    QUORING_MEMORY_OF(name, QUORING_BYTES(nodes, frame, log_pages, requests))

/* Declares memory of this many bytes, for example QUORING_BYTES(3, 256, 8, 4) + QUORING_KEY_BYTES. */
#define QUORING_MEMORY_OF(name, bytes) \
    quoring_word_t name[((bytes) + sizeof(quoring_word_t) - 1) / sizeof(quoring_word_t)]

#define QUORING_BYTES(nodes, frame, log_pages, requests)                                      \
    (QUORING_BASE_BYTES + ((nodes) - 1) * (QUORING_PEER_BYTES + (frame)) + 5 * (frame) +      \
     17 * QUORING_POWER_OF_TWO(frame) / 4 + 50 * (log_pages) + (requests) * ((frame) - 32))

#if UINTPTR_MAX > 0xFFFFFFFF
#define QUORING_BASE_BYTES 7000
#define QUORING_PEER_BYTES 1020
#define QUORING_KEY_BYTES 1500     /* to add if there is a key */
#define QUORING_SESSION_BYTES 64   /* to add for each session above 8 */
#define QUORING_PARALLEL_BYTES 540 /* to add for each `parallel` above 1 */
#else
#define QUORING_BASE_BYTES 5490
#define QUORING_PEER_BYTES 776
#define QUORING_KEY_BYTES 1376
#define QUORING_SESSION_BYTES 66
#define QUORING_PARALLEL_BYTES 372
#endif

#define QUORING_POWER_OF_TWO(n) \
    ((n) <= 128 ? 128 : (n) <= 256 ? 256 : (n) <= 512 ? 512 : (n) <= 1024 ? 1024 : (n) <= 2048 ? 2048 : 4096)

/* Eight bytes at a multiple of 8. */
#if defined(__GNUC__)
typedef uint64_t quoring_word_t __attribute__((aligned(8)));
#else
typedef uint64_t quoring_word_t;
#endif

/* Returns the exact number of bytes that a node needs; 0 if the configuration is wrong. */
size_t quoring_memory(const quoring_config_t *config);

/* Returns the size of the largest command; 0 if the configuration is wrong. */
size_t quoring_command_limit(const quoring_config_t *config);

/* ---- Running --------------------------------------------------------------------------------- */

typedef struct quoring quoring_t; /* a node: a pointer into your memory */

/* The symbol names the binary interface, so the linker refuses a library that does not fit. */
#define quoring_start quoring_start_abi1

/* Starts a node: reads its log, and sets `*node`; to NULL if it fails. Set the application's state
 * to its initial value before each start. `config`, key and chip id are copied. `memory` belongs to
 * the node until you stop using `*node`; there is nothing to free.
 *
 * A new cluster begins when all its nodes are on. */
int quoring_start(quoring_t **node, void *memory, size_t size, const quoring_config_t *config);

/* Does the work that is due, and returns the time of the next call by your clock, which may have
 * passed. Call it earlier when a frame has arrived, and after each request. Returns UINT64_MAX if
 * the node has stopped. */
uint64_t quoring_poll(quoring_t *node);

/* Erases log and snapshots, and returns when that is done. The node then gets the log from the
 * others. Never do this to a majority of the nodes. If it is interrupted, call it again. No node
 * may run in `memory`. */
int quoring_format(void *memory, size_t size, const quoring_config_t *config);

/* Lets this node go on after a majority was lost for good; the manual says when. Call it before
 * quoring_start(). `voters` are this node and at most one other. `number` is a random number that
 * you choose once: a call with the same number changes nothing. No node may run in `memory`. */
int quoring_continue_after_loss(void *memory, size_t size, const quoring_config_t *config,
                                uint32_t voters, uint32_t number);

/* ---- Requests --------------------------------------------------------------------------------
 * Each function returns at once. Ask quoring_result() for the outcome. */

typedef int32_t quoring_request_t; /* above 0, or an error */

/* Sends a command from any node, again after each change of leader, until it has taken effect. It
 * takes effect at most once, and after the earlier commands of this node. The command is copied.
 * Without a majority, it waits for as long as that lasts. */
quoring_request_t quoring_submit(quoring_t *node, const void *command, size_t size);

/* Brings the state of any node up to date. When the result is QUORING_OK, the state contains each
 * command that was done on some node before this call. */
quoring_request_t quoring_read(quoring_t *node);

/* Hands leadership to a node, or with QUORING_NO_NODE to the best one. On the leader only. */
quoring_request_t quoring_transfer(quoring_t *node, uint8_t to);

/* Sets who votes and who only receives the log, one bit for each node. On the leader only. */
quoring_request_t quoring_set_members(quoring_t *node, uint32_t voters, uint32_t learners);

/* Returns QUORING_BUSY, or the result of a request, which then ends. A request that is an error is
 * its own result. `response` has QUORING_RESPONSE_LIMIT bytes. It and `size` may be NULL. */
int quoring_result(quoring_t *node, quoring_request_t request, void *response, size_t *size);

/* Says that you will not ask for the result. The request goes on, and ends by itself. */
int quoring_forget(quoring_t *node, quoring_request_t request);

/* ---- The output lease ------------------------------------------------------------------------
 * It needs `lease_drift_ppm`. Interrupts may call these functions, also while `node` is NULL. */

/* Returns whether this node may drive the outputs at `now_us`. At most one node may at a time. */
bool quoring_may_drive(const quoring_t *node, uint64_t now_us);

/* Returns when the lease ends unless it is extended, for a timer that switches the output off even
 * if the program hangs. 0 or a time in the past if there is no lease. */
uint64_t quoring_drive_end(const quoring_t *node);

/* Returns a number that is higher for each later holder of the lease, for actuators that refuse
 * lower ones; 0 if this node may not drive. */
uint32_t quoring_drive_token(const quoring_t *node, uint64_t now_us);

/* ---- Status ---------------------------------------------------------------------------------- */

enum { QUORING_FOLLOWER, QUORING_PRE_CANDIDATE, QUORING_CANDIDATE, QUORING_LEADER, QUORING_HALTED };

typedef struct {
    uint64_t last, committed, applied, snapshot; /* indices of log entries */
    uint32_t term;
    uint32_t voters, learners; /* one bit for each node */
    uint32_t unanswered;       /* nodes that must respond before a blank node can begin */
    int32_t halt;              /* 0, or the error that has stopped the node */
    uint16_t worn_pages;       /* given up since the start: replace the flash soon */
    uint8_t role;
    uint8_t leader;            /* or QUORING_NO_NODE */
    bool is_recovering;        /* it has lost its log, or is new, and does not vote yet */
    bool is_restoring;         /* the state is half replaced by a snapshot: do not use it */
    bool tolerates_failure;    /* it leads, and any one node may be switched off */
    uint8_t reserved[21];
} quoring_status_t;

int quoring_status(quoring_t *node, quoring_status_t *status);

typedef struct {
    uint64_t silence_us;    /* since its last frame; UINT64_MAX if none came. A follower normally
                               hears only its leader */
    uint64_t matched;       /* its last durable entry; only the leader knows it */
    uint32_t send_failures; /* frames for which `send` returned an error */
    bool is_recovering;     /* only the leader knows it */
    uint8_t reserved[11];
} quoring_peer_t;

int quoring_peer(quoring_t *node, uint8_t id, quoring_peer_t *peer);

/* Writes a sentence about what the node waits for, or why it has stopped, and what to do. It is
 * empty if all is well. It ends with a zero, and is cut to `size` bytes; 256 are enough. */
int quoring_waits_for(quoring_t *node, char *text, size_t size);

enum {
    QUORING_EVENT_OTHER,        /* of a later version */
    QUORING_EVENT_FOLLOWER,     /* number: the term; node: the leader, if it is known */
    QUORING_EVENT_PRE_VOTE,     /* number: the term */
    QUORING_EVENT_ELECTION,     /* number: the term */
    QUORING_EVENT_VOTED,        /* number: the term; node: the candidate */
    QUORING_EVENT_LEADER,       /* number: the term */
    QUORING_EVENT_STEPPED_DOWN, /* number: the term */
    QUORING_EVENT_TRUNCATED,    /* number: the first entry that is replaced */
    QUORING_EVENT_SAVED,        /* number: the last entry of its own snapshot */
    QUORING_EVENT_INSTALLED,    /* number: the last entry of the leader's snapshot */
    QUORING_EVENT_MEMBERS,      /* nodes: the voters */
    QUORING_EVENT_RECOVERING,   /* nodes: those that have not responded */
    QUORING_EVENT_RECOVERED,
    QUORING_EVENT_DUPLICATE_ID, /* node: the id that two nodes have */
    QUORING_EVENT_AFTER_LOSS,   /* the cluster continues after it has lost a majority */
    QUORING_EVENT_HALTED
};

typedef struct {
    uint64_t number;
    uint32_t nodes;
    uint8_t type;
    uint8_t node; /* or QUORING_NO_NODE */
    uint8_t reserved[2];
} quoring_event_t;

/* Takes the oldest event. Returns QUORING_BUSY if there is none. The node keeps the last eight. */
int quoring_event(quoring_t *node, quoring_event_t *event);

/* Returns a few words for the type of an event, for your log. Never NULL. */
const char *quoring_event_text(uint8_t type);

typedef struct {
    uint32_t count;
    char name[28];
} quoring_counter_t;

/* Copies one of the counters of refused frames, which show faults of links, keys and settings.
 * Count `number` up from 0 until the result is not QUORING_OK. */
int quoring_counter(quoring_t *node, uint32_t number, quoring_counter_t *counter);

/* Lets this node ask for votes at once, because you know that the leader has failed. A wrong hint
 * does no harm. With the output lease, it has no effect. */
int quoring_suspect_leader(quoring_t *node);

/* Returns the QUORING_VERSION of the library. */
uint32_t quoring_version(void);

/* Continues a CRC-32C over more bytes. Begin with 0. */
uint32_t quoring_crc32c(uint32_t crc, const void *bytes, size_t size);

#ifdef __cplusplus
}
#endif
#endif

/* Three controllers keep a tank filled with a duty pump and a standby pump. Nothing here depends on
 * a chip. */
#ifndef PUMP_H
#define PUMP_H

#define QUORING_NO_KEY
#include "frames.h"
#include "quoring_can.h"
#include "quoring_diagnosis.h"
#include "quoring_guard.h"
#include "quoring_links.h"

enum { NODES = 3, FRAME = 128, FIRST_ID = 0x680, BIT_RATE = 250000 };
enum { DRIFT_PPM = 200 }; /* for crystals */
enum { MS = 1000, SECOND = 1000 * MS, CYCLE_US = 20 * MS };
enum { LOW_LEVEL = 30, HIGH_LEVEL = 80 };

/* The buttons of a board. Each acts when it has been held for this long. */
enum { BEGIN_BUTTON = 1, ERASE_BUTTON = 2, HOLD_US = 3 * SECOND };

/* The same on all boards. The level is no part of it: it would wear out the flash. */
typedef struct {
    uint32_t presses;
    uint8_t last_key;
    uint8_t is_on;
    uint8_t duty;       /* pump 0 or 1 */
    uint8_t is_filling; /* from the low level until the high one */
} state_t;

/* The last frame of one kind. The interrupt fills it while it is empty, and the loop empties it. */
typedef struct {
    volatile bool is_full;
    volatile uint8_t data[8];
} inbox_t;

/* What this board has last heard from a device. */
typedef struct {
    inbox_t inbox;
    uint8_t value;
    uint64_t valid_until;
} reading_t;

/* A change of the log, for which the node must stop. */
typedef int repair_t(void *memory, size_t size, const quoring_config_t *config);

typedef struct {
    state_t state;
    quoring_t *node;
    uint8_t id;

    reading_t level, drive_faults;
    quoring_request_t switching;
    uint64_t next_drive_us;

    inbox_t key;
    quoring_guard_t panel_guard;
    uint32_t guard_term;
    quoring_request_t pressing, reading;
    uint64_t next_status_us;

    inbox_t announcements[NODES], serial;
    uint32_t cluster;
    uint32_t announced; /* the last id that a blank board has heard, and since when */
    uint64_t announced_us;
    uint64_t next_announcement_us;
    quoring_diagnosis_t diagnosis;
    uint64_t next_health_us;
    uint64_t buttons_act_us; /* 0 until they are released */
    uint64_t leader_seen_us;
    uint32_t tag;
    quoring_request_t adding;
} pump_t;

extern pump_t pump;
extern const quoring_can_t pump_bus;

/* ---- pump.c ---------------------------------------------------------------------------------- */

void pump_configure(quoring_config_t *config);

/* Call it after quoring_start(). */
void pump_begin(quoring_t *node);

/* Takes a frame of another device. An interrupt may call it. */
void pump_hear(const quoring_can_frame_t *frame, uint8_t flags);

/* Drives the pumps and answers the panel. Call it before each poll. */
void pump_step(uint64_t now_us);

/* Copies a frame out of its inbox, and returns whether there was one. */
bool pump_take(inbox_t *inbox, uint8_t data[8]);

/* Returns whether a request is over, or none was made. It then sets it to 0. */
bool pump_is_over(quoring_request_t *request);

/* ---- service.c ------------------------------------------------------------------------------- */

/* Returns whether this board knows its machine. The node cannot start before that. */
bool service_knows_cluster(uint64_t now_us);

/* Call it in each cycle, also if the node has failed to start. If it returns a repair, stop the
 * node, call the repair, and restart the board. */
repair_t *service_step(uint8_t buttons, uint64_t now_us);

/* ---- The board provides these ---------------------------------------------------------------- */

int send_until(const quoring_can_frame_t *frame, uint64_t end_us);

/* The id of the cluster has a page of its own in the flash. It is 0 on a blank board. */
uint32_t load_cluster(void);
int store_cluster(uint32_t cluster);

#endif

/* A guard for your own actuator on the bus. With it, the actuator obeys only the current lease
 * holder, rejects stale frames, and enters its safe state by itself. It is one C99 file that needs
 * no library and no storage. See "Actuators and panels" in the guide.
 *
 *   actuator --- status: its time, 3 bytes ------------------> all boards
 *   actuator <-- header: token and stamp, 4 bytes; a value --- the lease holder
 *
 * The token is the fencing token. The stamp is the actuator's time when the frame was built, so it
 * gives the frame's age. All times are milliseconds of the caller's own clock, and may wrap. Use
 * each structure from one context only, not from both an interrupt and the loop. The guard does not
 * authenticate frames, and is not a functional safety protocol.
 */
#ifndef QUORING_GUARD_H
#define QUORING_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { QUORING_GUARD_TIME_BYTES = 3, QUORING_GUARD_HEADER_BYTES = 4 };

/* ---- In the actuator ------------------------------------------------------------------------- */

/* Its fields are private. */
typedef struct {
    uint32_t offset;
    uint32_t header;
    uint32_t accepted_ms;
    uint16_t max_age_ms;
    uint16_t hold_ms;
    bool is_live;
} quoring_guard_t;

/* Starts a guard, which is not live at first.
 *  - It rejects frames that are older than `max_age_ms`, or than `hold_ms` if that is less.
 *  - It stays live for `hold_ms` after a frame. To ride through a failover, choose more than
 *    `quoring bound --lease` prints.
 *  - `random` must differ at each start. A boot counter times 2^20 will do. */
void quoring_guard_start(quoring_guard_t *guard, uint16_t max_age_ms, uint16_t hold_ms, uint32_t random);

/* Writes the time for the actuator's status. Send that about twice within `max_age_ms`. */
void quoring_guard_time(const quoring_guard_t *guard, uint32_t now_ms, uint8_t time[QUORING_GUARD_TIME_BYTES]);

/* Returns whether to obey the value after this header. Call it as late as you can, because the age
 * is counted up to `now_ms`. Of two frames with the same stamp, it accepts only the first. So use
 * one guard for each kind of frame, all started with the same `random`. */
bool quoring_guard_accept(quoring_guard_t *guard, const uint8_t header[QUORING_GUARD_HEADER_BYTES], uint32_t now_ms);

/* Returns false if the actuator must go to its safe state. Call it in each cycle. */
bool quoring_guard_is_live(quoring_guard_t *guard, uint32_t now_ms);

/* ---- On each board --------------------------------------------------------------------------- */

/* A board's view of one actuator. Zero-initialize it. Its fields are private. */
typedef struct {
    uint32_t time;
    uint32_t heard_ms;
    bool is_heard;
} quoring_device_t;

/* Records the time from an actuator status frame. `now_ms` must not be earlier than its arrival. */
void quoring_device_hear(quoring_device_t *device, const uint8_t time[QUORING_GUARD_TIME_BYTES], uint32_t now_ms);

/* Writes the header for a value. Read the clock once, and pass quoring_drive_token() for that time.
 * Returns false, and there is nothing to send, if the token is 0 or no status has come for 10 s. */
bool quoring_device_header(const quoring_device_t *device, uint32_t token, uint32_t now_ms,
                           uint8_t header[QUORING_GUARD_HEADER_BYTES]);

#ifdef __cplusplus
}
#endif
#endif

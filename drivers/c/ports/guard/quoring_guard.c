/* A header is a little-endian word: the low byte of the fencing token, and a stamp of 24 bits above
 * it. Differences of stamps are taken in the upper 24 bits, where they wrap by themselves. */
#include "quoring_guard.h"

enum { LONGEST_SILENCE_MS = 10000 };

/* A stamp must never be ahead of the actuator's clock. That clock may be a sixteenth slower than
 * the board's, and each of the two may be about to tick. */
enum { DRIFT = 16, TICKS_MS = 2 };

static void put_time(uint8_t bytes[QUORING_GUARD_TIME_BYTES], uint32_t time)
{
    bytes[0] = (uint8_t)time;
    bytes[1] = (uint8_t)(time >> 8);
    bytes[2] = (uint8_t)(time >> 16);
}

static uint32_t get_time(const uint8_t bytes[QUORING_GUARD_TIME_BYTES])
{
    return bytes[0] | (uint32_t)bytes[1] << 8 | (uint32_t)bytes[2] << 16;
}

/* ---- In the actuator ------------------------------------------------------------------------- */

void quoring_guard_start(quoring_guard_t *guard, uint16_t max_age_ms, uint16_t hold_ms, uint32_t random)
{
    guard->offset = random;
    guard->max_age_ms = max_age_ms < hold_ms ? max_age_ms : hold_ms;
    guard->hold_ms = hold_ms;
    guard->is_live = false;
}

void quoring_guard_time(const quoring_guard_t *guard, uint32_t now_ms, uint8_t time[QUORING_GUARD_TIME_BYTES])
{
    put_time(time, now_ms + guard->offset);
}

/* A guard that is not live has forgotten the token, so it obeys a rescued or new cluster. That is
 * safe, because the frames of earlier lease holders are too old by then. */
bool quoring_guard_is_live(quoring_guard_t *guard, uint32_t now_ms)
{
    if (guard->is_live && now_ms - guard->accepted_ms > guard->hold_ms) guard->is_live = false;
    return guard->is_live;
}

/* Returns whether a header is from a later lease holder, or a later frame from the same one. */
static bool is_newer(uint32_t header, uint32_t last)
{
    uint32_t ahead = header - last;
    if ((uint8_t)ahead != 0) ahead <<= 24;
    return ahead != 0 && ahead <= INT32_MAX;
}

bool quoring_guard_accept(quoring_guard_t *guard, const uint8_t header[QUORING_GUARD_HEADER_BYTES], uint32_t now_ms)
{
    uint32_t stamp = get_time(header + 1);
    uint32_t word = stamp << 8 | header[0];
    /* A stamp from the future has a very high age. */
    uint32_t age_ms = (now_ms + guard->offset - stamp) << 8 >> 8;
    if (age_ms > guard->max_age_ms) return false;
    if (quoring_guard_is_live(guard, now_ms) && !is_newer(word, guard->header)) return false;
    guard->header = word;
    guard->accepted_ms = now_ms;
    guard->is_live = true;
    return true;
}

/* ---- On each board --------------------------------------------------------------------------- */

void quoring_device_hear(quoring_device_t *device, const uint8_t time[QUORING_GUARD_TIME_BYTES], uint32_t now_ms)
{
    device->time = get_time(time);
    device->heard_ms = now_ms;
    device->is_heard = true;
}

bool quoring_device_header(const quoring_device_t *device, uint32_t token, uint32_t now_ms,
                           uint8_t header[QUORING_GUARD_HEADER_BYTES])
{
    uint32_t since_ms = now_ms - device->heard_ms;
    if (token == 0 || !device->is_heard || since_ms > LONGEST_SILENCE_MS) return false;
    header[0] = (uint8_t)token;
    put_time(header + 1, device->time + since_ms - since_ms / DRIFT - TICKS_MS);
    return true;
}

/* An actuator with one guard and a board with another must understand each other. This file is
 * linked with the guard of the working tree, and with that of the release, whose names then begin
 * with `released_`. */
#include <stdio.h>
#include "quoring_guard.h"

typedef union { quoring_guard_t guard; quoring_device_t device; uint64_t released[8]; } place_t;

void released_guard_start(quoring_guard_t *, uint16_t, uint16_t, uint32_t);
void released_guard_time(const quoring_guard_t *, uint32_t, uint8_t *);
bool released_guard_accept(quoring_guard_t *, const uint8_t *, uint32_t);
bool released_guard_is_live(quoring_guard_t *, uint32_t);
void released_device_hear(quoring_device_t *, const uint8_t *, uint32_t);
bool released_device_header(const quoring_device_t *, uint32_t, uint32_t, uint8_t *);

#define ACTUATOR(name, ...) (is_actuator_old ? released_guard_##name : quoring_guard_##name)(&actuator.guard, __VA_ARGS__)
#define BOARD(name, ...) (is_actuator_old ? quoring_device_##name : released_device_##name)(&board.device, __VA_ARGS__)
#define EXPECT(fact) if (!(fact)) return printf("not true with the released %s: %s\n", is_actuator_old ? "actuator" : "board", #fact) != 0

static int meet(bool is_actuator_old, uint32_t random, uint32_t token)
{
    place_t actuator = {.released = {0}}, board = {.released = {0}};
    uint8_t time[3], first[4], second[4], next[4], late[4];
    ACTUATOR(start, 100, 3000, random);
    ACTUATOR(time, 1000, time);
    EXPECT(!BOARD(header, token, 70000, first) && !ACTUATOR(is_live, 1000));
    BOARD(hear, time, 70000); /* the board has another clock */
    EXPECT(!BOARD(header, 0, 70010, first));
    EXPECT(BOARD(header, token, 70010, first) && BOARD(header, token, 70030, second) && BOARD(header, token + 1, 70020, next));
    EXPECT(ACTUATOR(accept, first, 1011) && !ACTUATOR(accept, first, 1012) && ACTUATOR(accept, second, 1031));
    EXPECT(ACTUATOR(accept, next, 1032) && BOARD(header, token, 70050, late) && !ACTUATOR(accept, late, 1051));
    EXPECT(BOARD(header, token + 1, 70060, late) && !ACTUATOR(accept, late, 1170) && ACTUATOR(accept, late, 1140));
    EXPECT(ACTUATOR(is_live, 4100) && !ACTUATOR(is_live, 4200));
    return 0;
}

int main(void)
{
    for (int is_actuator_old = 0; is_actuator_old < 2; is_actuator_old++) {
        if (meet(is_actuator_old, 0x5EED, 7) || meet(is_actuator_old, 0xFFFFFC00, 0x10002FF)) return 1; /* the second one wraps */
    }
    return 0;
}

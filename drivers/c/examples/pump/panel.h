/* The panel's side of the exchange with the controllers. It needs only the guard, not the library. */
#ifndef PANEL_H
#define PANEL_H

#include "frames.h"
#include "quoring_guard.h"

/* Set it to zeros at the start. */
typedef struct {
    quoring_device_t leader;
    uint8_t status[STATUS_SIZE]; /* the last one, for the display */
    uint8_t key;                 /* that waits for its answer; 0 for none */
    uint8_t number;
    bool has_number;
    uint32_t tries; /* that are left */
} panel_t;

/* Begins a press. Without an answer, the panel gives it up after five seconds, because nobody
 * expects a pump to start later. It may then have counted, once. STOP is never given up. */
void panel_press(panel_t *panel, uint8_t key);

/* Takes a status, and returns whether it confirms the press. */
bool panel_hear(panel_t *panel, const uint8_t status[STATUS_SIZE], uint32_t now_ms);

/* Writes the frame for the press, and returns whether there is one. Call it every 100 ms. */
bool panel_frame(panel_t *panel, uint32_t now_ms, uint8_t press[KEY_SIZE]);

#endif

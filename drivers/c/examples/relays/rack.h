/* The rack of a host: it runs each board as a process, and wires them together. */
#ifndef RACK_H
#define RACK_H

#include "board.h"
#include "emulated_flash.h"

/* What a board is connected to. The numbers are file descriptors. */
typedef struct {
    uint8_t id;
    int uarts[UARTS]; /* datagram sockets that do not block */
    int buttons;      /* another one, with a byte for each press */
    int reports;      /* a pipe to the rack, shared by all boards */
    emulated_flash_t *flash;
} wiring_t;

/* What a board tells the rack: a line for the console, or else its outputs. */
typedef struct {
    uint8_t id, relays;
    uint64_t now_us, end_us;
    char line[256];
} report_t;

/* Runs the rack, and ends the process. It returns only in the process of a board. */
wiring_t rack_run(void);

#endif

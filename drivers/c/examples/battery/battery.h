/* Three controllers monitor 24 packs and share one contactor. Nothing here depends on a chip. */
#ifndef BATTERY_H
#define BATTERY_H

#define QUORING_NO_KEY
#include "quoring_can.h"
#include "quoring_witness.h"

enum { NODES = 3, WITNESS = 2, FRAME = 128, PACKS = 24 };
enum { FIRST_PACK_ID = 0x300 }; /* each pack reports on the bus, with its faults in the first byte */
enum { HOLD_US = 20000000 };    /* the contactor opens this long after the last press of a button */
enum { CYCLE_US = 20000 };      /* the longest time between two steps */

/* The same on all boards. Measurements are not part of it: they would wear out the flash. */
typedef struct {
    uint64_t closed_until; /* cluster time; 0 while the contactor is open */
    uint8_t faults[PACKS];
} state_t;

typedef struct {
    state_t state;
    quoring_t *node;
    volatile uint16_t reports[PACKS]; /* the latest that this board has received */
    quoring_request_t recording;      /* the request of the report in flight */
    bool was_pressed;
} battery_t;

extern battery_t battery;
extern const quoring_can_t battery_bus;

void battery_configure_cluster(quoring_config_t *config); /* on all boards */
void battery_configure_node(quoring_config_t *config);    /* on all but a witness */

/* Receives another device's frame. Interrupt-safe. */
void battery_hear(const quoring_can_frame_t *frame, uint8_t flags);

/* Sends commands for a button press and for changed reports. Call it before each poll. */
void battery_step(bool is_pressed, uint64_t now_us);

/* Returns the time until which this board keeps the contactor closed. Call it after each poll. */
uint64_t battery_contactor_end(void);

#endif

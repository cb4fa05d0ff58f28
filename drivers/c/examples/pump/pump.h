/* Three controllers keep a tank filled with a duty pump and a standby pump. Nothing here depends on
 * a chip. */
#ifndef PUMP_H
#define PUMP_H

#define QUORING_NO_KEY
#include "frames.h"
#include "quoring_controller.h"

enum { NODES = 3, FRAME = 128, FIRST_ID = 0x680, BIT_RATE = 500000 };
enum { MS = 1000, SECOND = 1000 * MS };
enum { DRIFT_PPM = 200 }; /* for crystals */
enum { LOW_LEVEL = 30, HIGH_LEVEL = 80 };

/* The same on all boards. The level is not part of it: it would wear out the flash. */
typedef struct {
    uint32_t presses;
    uint8_t is_on;
    uint8_t duty;       /* pump 0 or 1 */
    uint8_t is_filling; /* from the low level until the high one */
} state_t;

typedef struct {
    state_t state;
    uint8_t id;
    quoring_input_t level, drive_faults;
    quoring_command_input_t key;
    quoring_output_t drive;
    quoring_command_t switching;
    uint64_t next_status_us;
} pump_t;

extern pump_t pump;
extern const quoring_can_t pump_bus;

void pump_configure(quoring_config_t *config);
void pump_control(uint64_t now_us);

#endif

/* The whole machine in the C simulator (`quoring_rig`): three boards, the sensor, the drive and the
 * panel. */
#ifndef MACHINE_H
#define MACHINE_H

#include "pump.h"
#include "quoring_test.h"

/* The device ids in the simulator. The boards' ids start at 0. */
enum { SENSOR = NODES, DRIVE, PANEL };

/* The drive stops when it has had no frame for this long. */
enum { DRIVE_TIMEOUT_US = 3 * SECOND };

/* The state outside the boards' RAM. Tests read and change it between two runs. */
typedef struct {
    uint8_t level;
    uint8_t pump_faults;
    uint8_t running; /* one bit for each pump */
    unsigned starts; /* of a pump, while none ran */
    uint64_t drive_timeout_us;

    uint8_t key;                 /* that was pressed last */
    bool is_key_new;             /* the panel has not sent it yet */
    unsigned sent_keys;          /* frames */
    uint8_t status[STATUS_SIZE]; /* on the display */

    unsigned power_ons; /* of boards */
    unsigned stops;     /* applied STOP commands, of the panel or the controller */
    uint64_t last_stop; /* its log index */
} machine_t;

extern machine_t machine;

/* Returns a new machine with blank boards and an empty tank. */
quoring_rig_t *machine_new(uint64_t seed);

#endif

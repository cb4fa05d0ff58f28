/* The machine's frames, all with 11-bit identifiers. The cluster uses those from 0x680 up. */
#ifndef FRAMES_H
#define FRAMES_H

enum {
    LEVEL_ID = 0x181,        /* sensor: the level in the tank, in percent */
    DRIVE_STATUS_ID = 0x182, /* drive: one bit for each pump with a fault */
    DRIVE_ID = 0x202,        /* active node: one bit for each pump that runs */
    KEY_ID = 0x302,          /* panel: the key that was pressed */
    STATUS_ID = 0x310,       /* leader, plus its id: see STATUS_... */
    HEALTH_ID = 0x330        /* for `quoring watch`. Maintenance uses 0x320 to 0x33F */
};

/* The keys of the panel. SWAP exchanges the duty pump and the standby pump. */
enum { START = 1, STOP, SWAP };

/* The status bytes. The first counts the key presses that have taken effect. */
enum { STATUS_PRESSES, STATUS_IS_ON, STATUS_DUTY, STATUS_IS_DRIVEN, STATUS_SIZE };

#endif

/* The flash of board.h for boards that have none, in memory that survives their power. */
#ifndef EMULATED_FLASH_H
#define EMULATED_FLASH_H

#include "board.h"

enum { EMULATED_FLASH_BYTES = BOARD_FLASH_PAGES * BOARD_FLASH_PAGE };

/* All zeros, as in a new file, are blank flash. */
typedef struct {
    uint8_t inverted[EMULATED_FLASH_BYTES];
    uint8_t is_written[EMULATED_FLASH_BYTES / BOARD_FLASH_WORD];
} emulated_flash_t;

/* board_init() sets it. */
extern emulated_flash_t *emulated_flash;

#endif

/* The parts of quoring_zephyr_open(). */
#ifndef QUORING_ZEPHYR_PARTS_H
#define QUORING_ZEPHYR_PARTS_H

#include "../common/quoring_port.h"
#include "quoring_zephyr.h"

int quoring_zephyr_clock(quoring_config_t *config);
int quoring_zephyr_flash(quoring_flash_t *flash);

#endif

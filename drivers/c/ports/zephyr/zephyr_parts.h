/* What the files of the port share. */
#ifndef QUORING_ZEPHYR_PARTS_H
#define QUORING_ZEPHYR_PARTS_H

#include <zephyr/kernel.h>

#include "../common/quoring_port.h"
#include "quoring_zephyr.h"

#if defined(CONFIG_GPIO) && DT_NODE_HAS_PROP(DT_PATH(zephyr_user), quoring_gpios)
#define QUORING_HAS_OUTPUT
#endif

/* A CAN driver may spin for 10 ms before a start fails, so other threads need time in between. */
enum { START_PAUSE_MS = 100 };

int quoring_zephyr_clock(quoring_config_t *config);
int quoring_zephyr_flash(quoring_flash_t *flash);

/* Returns by how much the running erase may exceed CONFIG_QUORING_STALL_MS, as earlier ones did.
 * It is 0 between erases. */
uint32_t quoring_zephyr_extra_stall_us(void);

/* These two apply that time to the output and to the waiting frames, before such an erase. */
void quoring_zephyr_shorten_output(void);
void quoring_zephyr_withdraw_if_due(void);

/* A fatal error may call these two, so they take no lock. */
void quoring_zephyr_end_output(void);
bool quoring_zephyr_has_waiting_frames(void);

/* A reboot or a power-off has begun, so the output stays off. */
extern volatile bool quoring_zephyr_is_stopping;

/* Warns on the console if a fatal error would not reach the port. */
void quoring_zephyr_check_wrapper(void);

/* Returns the settings of the bus. Their `bit_rate` is 0 before quoring_zephyr_can(). */
const quoring_can_t *quoring_zephyr_bus(void);

struct device;

/* Gives the controller a frame. The driver calls `on_sent` when it has left or has failed. A frame
 * that has failed may leave later. */
typedef void quoring_zephyr_sent_t(const struct device *device, int error, void *context);
int quoring_zephyr_transmit(const quoring_can_frame_t *frame, uint8_t flags, quoring_zephyr_sent_t *on_sent, void *context);

#endif

/* The pump of 0.1.3 as the old firmware in the simulator. */
#ifndef OLD_H
#define OLD_H

#include "quoring_test.h"

/* old_pump.c: the callbacks of the simulator, and the variables that they need. */
void name_old_variables(quoring_rig_t *rig);
bool old_is_ready(void *context, uint8_t id, uint64_t now_us);
void old_boot(quoring_config_t *config);
void old_started(void *context, uint8_t id, quoring_t *node);
void old_hear(void *context, uint8_t id, const quoring_can_frame_t *frame, uint8_t flags);
uint64_t old_step(void *context, uint8_t id, quoring_t *node, uint64_t now_us);

/* old_board.c: the parts of the board that runs now. */
quoring_flash_t whole_flash(void);
uint8_t pressed_buttons(void);

#endif

/* What STM32CubeMX or your own startup code provides: clocks, pins and the place of the log. The
 * examples `pump` and `battery` share this folder. */
#ifndef BOARD_H
#define BOARD_H

#include "quoring_stm32.h"

/* Processor, timer and CAN all run on a crystal of this frequency. */
enum { BOARD_HZ = 16000000 };

extern char log_begin[], log_end[]; /* from the linker script */
#define BOARD_LOG ((uint32_t)log_begin)
#define BOARD_LOG_SIZE ((uint32_t)log_end - BOARD_LOG)

/* Sets up clocks and pins, and returns the id that the jumpers show. */
uint8_t board_start(void);

bool board_is_pressed(void);

/* Only the boards of the pump have a second button, and the watchdog. That resets the chip unless
 * it is fed every second. */
bool board_is_erase_pressed(void);
void board_start_watchdog(void);
void board_feed_watchdog(void);

/* Returns whether the pin of the output is high. */
bool board_is_output_on(void);

void board_reset(void);

/* Only the board of the witness has it. */
uint64_t board_random(void);

/* The last error, for a debugger. */
extern volatile int board_error;

/* Switches the output off, and stops with this error. */
void board_stop(int error);

/* Stops unless the result is QUORING_OK. */
void board_check(int result);

#endif

/* What STM32CubeMX or your own startup code provides: clocks, pins and the log's location. The
 * examples `pump` and `battery` share this folder. */
#ifndef BOARD_H
#define BOARD_H

#include "quoring_stm32.h"

/* The frequency of the crystal that clocks CAN. */
#ifdef QUORING_STM32G4
enum { BOARD_HZ = 24000000 };
#else
enum { BOARD_HZ = 16000000 };
#endif

/* It also clocks the processor and the timer, unless you define WITH_PLL for a G0 or G4. */
#if !defined(WITH_PLL)
enum { BOARD_SYSTEM_HZ = BOARD_HZ };
#elif defined(QUORING_STM32G4)
enum { BOARD_SYSTEM_HZ = 144000000 };
#elif defined(QUORING_STM32G0)
enum { BOARD_SYSTEM_HZ = 64000000 };
#endif

extern char log_begin[], log_end[], program_end[]; /* from the linker script */
#define BOARD_LOG ((uint32_t)log_begin)
#define BOARD_LOG_SIZE ((uint32_t)log_end - BOARD_LOG)

/* Define WITH_SEPARATE_BANK if the linker script keeps the program out of the log's bank. */
static inline int board_open_flash(quoring_flash_t *flash)
{
#ifdef WITH_SEPARATE_BANK
    return quoring_stm32_flash_in_separate_bank(flash, BOARD_LOG, BOARD_LOG_SIZE, (uint32_t)program_end);
#else
    return quoring_stm32_flash(flash, BOARD_LOG, BOARD_LOG_SIZE);
#endif
}

/* Only the H743 has it, and needs it before it writes its RAM. */
void board_start_supply(void);

/* Sets up clocks and pins, and returns the node id set by the jumpers. */
uint8_t board_start(void);

bool board_is_pressed(void);

/* Only the pump boards have a second button and a watchdog. The watchdog resets the chip unless it
 * is fed within about a second. On the F1 that is 0.8 s, and 0.5 s if its oscillator is fast. */
bool board_is_erase_pressed(void);
void board_start_watchdog(void);
void board_feed_watchdog(void);

/* Returns whether the output pin is high. */
bool board_is_output_on(void);

void board_reset(void);

/* Writes to the console. Only the NUCLEO-G474RE has one, and the others do nothing. */
void board_print(const char *text);

/* Only the witness board has it. */
uint64_t board_random(void);

/* The last error, for a debugger. */
extern volatile int board_error;

/* Switches the output off, and stops with this error. */
void board_stop(int error);

/* Stops unless the result is QUORING_OK. */
void board_check(int result);

#endif

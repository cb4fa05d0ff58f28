/* The port for the Raspberry Pi Pico SDK 2, in a main loop. Call all of it on one core. If the
 * other core runs, it must call flash_safe_execute_core_init() first. "Other C ports" in the guide
 * lists what it was tested on. */
#ifndef QUORING_PICO_H
#define QUORING_PICO_H

#include "hardware/uart.h"
#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Sets clock, chip id, random number and flash in `config`. The clock is time_us_64(). The node
 * gets `size` bytes from `offset` in the flash. Returns QUORING_E_PAGE unless these are whole
 * sectors after the program. Leave out the last three sectors, which Bluetooth and the RP2350 boot
 * loader overwrite. A node needs five sectors, and a witness two. */
int quoring_pico_open(quoring_config_t *config, uint32_t offset, uint32_t size);

/* Makes a UART the link to the node `peer`, and claims its interrupt. Call it for each peer, after
 * uart_init() and gpio_set_function(). `frame` is at most 256. */
int quoring_pico_uart(quoring_config_t *config, uart_inst_t *uart, uint8_t peer);

/* Sleeps until this time or any interrupt, for a second at most. It claims a timer alarm. */
void quoring_pico_sleep_until(uint64_t time_us);

/* Makes the next sleep return at once. Call it in an interrupt that has work for the loop. */
void quoring_pico_wake(void);

/* Makes a pin the output, and sets it low. It claims a PIO state machine, and returns
 * QUORING_E_FULL if none is free. Call it again after a system clock change. */
int quoring_pico_output(unsigned pin);

/* Keeps that pin high until this time, for a minute at most. The PIO switches the output off in
 * hardware, even during an erase and if the program hangs. */
void quoring_pico_drive_until(uint64_t end_us);

#ifdef __cplusplus
}
#endif
#endif

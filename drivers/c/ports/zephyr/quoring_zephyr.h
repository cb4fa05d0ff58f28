/* The port for Zephyr 3.7 and later. CONFIG_QUORING_PORT adds it, with quoring_task.h. The chapter
 * "Ports for C" says on what it has run. It finds its devices in the devicetree:
 *
 *     / {
 *         chosen {
 *             quoring,partition = &storage_partition;   // pages of equal size
 *             quoring,clock = &counter0;                // counts up, for 60 s or more, from 1 kHz
 *             zephyr,canbus = &can1;
 *         };
 *         zephyr,user { quoring-gpios = <&gpioa 1 GPIO_ACTIVE_HIGH>; };  // the output, on the chip
 *     };
 *
 * The clock is a counter, because the kernel's time can fall behind while an erase stalls the chip.
 */
#ifndef QUORING_ZEPHYR_H
#define QUORING_ZEPHYR_H

#include "quoring_can.h"
#include "quoring_task.h"

#ifdef __cplusplus
extern "C" {
#endif

/* You write this function, and the port's thread runs it: open, start, and poll for ever. */
void quoring_main(void);

/* Sets clock and flash in `config`, and does quoring_task_open(). It sets the chip id with
 * CONFIG_HWINFO, and the random number with CONFIG_ENTROPY_GENERATOR. Returns QUORING_E_CLOCK_STOOD
 * for a counter that does not fit, and QUORING_E_FLASH or QUORING_E_PAGE for such a partition. */
int quoring_zephyr_open(quoring_config_t *config);

/* Returns the time. Interrupts may call it. */
uint64_t quoring_zephyr_now_us(void);

/* With CONFIG_CAN: adds a filter for the identifiers in `can`, and fills in the rest of it for
 * quoring_add_can(). It sets the bit rates and starts the controller, unless that runs already.
 * Your program may have its own filters and frames. Returns QUORING_E_BUS if the driver fails. */
int quoring_zephyr_can(quoring_can_t *can);

/* With CONFIG_GPIO and `quoring-gpios`: makes that pin an inactive output. */
int quoring_zephyr_output(void);

/* Keeps the pin active until this time, for 30 s at most. The interrupt of the counter's first
 * alarm ends the output. An erase can delay it, so it is set CONFIG_QUORING_STALL_MS earlier. */
void quoring_zephyr_drive_until(uint64_t end_us);

#ifdef __cplusplus
}
#endif
#endif

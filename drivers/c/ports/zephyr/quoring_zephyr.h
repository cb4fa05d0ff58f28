/* The port for Zephyr 3.7 and later. CONFIG_QUORING_PORT adds it, with quoring_task.h. "Other C
 * ports" in the guide lists what it was tested on. It finds its devices in the devicetree:
 *
 *     / {
 *         chosen {
 *             quoring,partition = &storage_partition;   // five equal pages; a witness needs two
 *             quoring,clock = &counter0;                // counts up, for 60 s or more, from 1 kHz
 *             zephyr,canbus = &can1;
 *         };
 *         zephyr,user { quoring-gpios = <&gpioa 1 GPIO_ACTIVE_HIGH>; };  // the output, on the chip
 *     };
 *     &timers2 {                                        // an STM32 at 170 MHz
 *         status = "okay";
 *         st,prescaler = <169>;                         // or it wraps after 25 s
 *         counter0: counter { status = "okay"; };
 *     };
 *
 * Most boards have too small a `storage_partition`, so enlarge it in your overlay.
 *
 * The clock is a counter, because the kernel's time can fall behind while an erase stalls the chip.
 * Counters stop in deep sleep, so with CONFIG_PM the port locks those states.
 */
#ifndef QUORING_ZEPHYR_H
#define QUORING_ZEPHYR_H

#include "quoring_can.h"
#include "quoring_task.h"

#ifdef __cplusplus
extern "C" {
#endif

/* You write this function, and the port's thread runs it: open, start, and poll forever. */
void quoring_main(void);

/* Sets clock and flash in `config`, and calls quoring_task_open(). It sets the chip id with
 * CONFIG_HWINFO, and the random number with CONFIG_ENTROPY_GENERATOR. Returns QUORING_E_CLOCK_STOOD
 * for an unsuitable counter, and QUORING_E_FLASH, QUORING_E_PAGE or QUORING_E_LOG_SPACE for an
 * unsuitable partition. Nordic's Partition Manager must leave it where the devicetree has it. */
int quoring_zephyr_open(quoring_config_t *config);

/* Returns the time. Interrupt-safe. */
uint64_t quoring_zephyr_now_us(void);

/* With CONFIG_CAN: adds a filter for the identifiers in `can`, and fills in the rest of it for
 * quoring_add_can(). It sets the bit rates and starts the controller, unless it is already running.
 * So for sample points other than Zephyr's, start it yourself. Returns QUORING_E_BUS if the driver
 * refuses the settings. If only the start fails, as on a shorted bus, the node retries it.
 *
 * Your program may send its own frames. Its filters must not accept those of the cluster, because
 * only one filter gets each frame. To receive from all other devices, use the next function. */
int quoring_zephyr_can(quoring_can_t *can);

/* Receives another device's frame, in interrupt context. `flags` are those of quoring_can_t. */
typedef void quoring_zephyr_listener_t(const quoring_can_frame_t *frame, uint8_t flags);

/* Like quoring_zephyr_can(), with filters for all frames. Add none of your own. */
int quoring_zephyr_can_with_listener(quoring_can_t *can, quoring_zephyr_listener_t *listener);

/* With CONFIG_QUORING_WITHDRAWAL: sends a frame of your own from a thread, and withdraws it if it
 * cannot arrive by `end_us`, such as quoring_drive_end(). A thread of the highest priority restarts
 * the controller for that, CONFIG_QUORING_STALL_MS and two ticks earlier, and all pending frames
 * are lost. It does so also for a frame that the driver has reported as failed. If the controller
 * does not stop, or if such a frame is pending at a fatal error, the port reboots at once.
 *
 * Returns QUORING_BUSY if there is no space, QUORING_E_EXPIRED if it is too late already,
 * QUORING_E_TOO_LARGE if it is too long for its format, and QUORING_E_BUS if the driver refuses
 * it. */
int quoring_zephyr_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* With CONFIG_GPIO and `quoring-gpios`: makes that pin an inactive output. */
int quoring_zephyr_output(void);

/* Keeps the pin active until this time, for 30 s at most. The counter's first alarm interrupt
 * switches the output off. An erase can delay it, so it is set CONFIG_QUORING_STALL_MS earlier. If
 * an erase blocks interrupts for longer, the port logs that to the console, and ends the output and
 * timed frames early enough for such a stall during each later erase.
 *
 * A fatal error, a reboot and a power-off end the output before any handler of yours. Zephyr prints
 * a fault first, so CONFIG_QUORING_STALL_MS must cover that time, too. */
void quoring_zephyr_drive_until(uint64_t end_us);

/* Runs the port's fatal error handling. Only a crash recorder that runs before the port needs to
 * call it: see "Other C ports" in the guide. It takes no lock. */
void quoring_zephyr_handle_crash(void);

#ifdef __cplusplus
}
#endif
#endif

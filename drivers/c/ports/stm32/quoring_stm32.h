/* The port for STM32G0, G4, L4, F4 and H7. It uses only registers, so it works beside any HAL.
 *
 * Compile its sources with one of QUORING_STM32G0, QUORING_STM32G4, QUORING_STM32L4,
 * QUORING_STM32F4 and QUORING_STM32H7 defined. Your program sets up the clocks and the pins, and
 * enables the clocks of TIM2 and of the CAN controller. Each part below works without the others.
 * The chapter "Ports for C" says on what it has run.
 */
#ifndef QUORING_STM32_H
#define QUORING_STM32_H

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Clock, sleep and output, on TIM2 -----------------------------------------------------------
 * TIM2 needs no interrupt handler. It stands still in Stop and Standby, so do not use these modes.
 */

/* Starts TIM2, and sets the clock and the chip id in `config`. `timer_hz` is the timer's input:
 * twice the clock of its bus if that is divided. Returns QUORING_E_ARGUMENT unless it is whole
 * megahertz, and QUORING_E_CLOCK_STOOD if the timer's clock is not enabled. */
int quoring_stm32_clock(quoring_config_t *config, uint32_t timer_hz);

/* Returns the time. Interrupts may call it. */
uint64_t quoring_stm32_now_us(void);

/* For a main loop: sleeps until this time or any interrupt, for a second at most. */
void quoring_stm32_sleep_until(uint64_t time_us);

/* Makes the next sleep return at once. Call it in an interrupt that has work for the loop. */
void quoring_stm32_wake(void);

/* Keeps the pin of TIM2's channel 2 high until this time, for a minute at most. The timer ends the
 * output by itself, also if the program hangs. The pin floats after a reset, so pull it down. */
void quoring_stm32_drive_until(uint64_t end_us);

/* ---- Flash ----------------------------------------------------------------------------------- */

/* Fills `flash` for the pages from `address` on, which your linker script leaves free. If sectors
 * differ in size, as on the F4, it uses as much of each as the smallest one has. The F4 needs a
 * supply of 2.7 V. No other code may write or erase flash while the node erases.
 *
 * Returns QUORING_E_PAGE if the range is not whole pages of this chip, and for the L4+, the H7A3
 * and H7Bx, a G47x or G48x with one bank, and an F4 with the option DB1M. */
int quoring_stm32_flash(quoring_flash_t *flash, uint32_t address, uint32_t size);

/* On the G0, G4 and L4, a word in which power failed raises the NMI. Begin its handler with
 *
 *     if (quoring_stm32_nmi()) return;
 *
 * quoring_stm32_flash() raises one NMI to check that. Without the line, the board hangs in the
 * handler at its first start, or gets QUORING_E_CALLBACK. */
bool quoring_stm32_nmi(void);

/* Copies whole words of 4 bytes from flash, and returns QUORING_E_FLASH if one of them is torn.
 * It is for a `read` of your own. */
int quoring_stm32_read(uint32_t address, void *bytes, size_t size);

/* ---- CAN, on FDCAN1 of the G0, G4 and H7, or CAN1 of the L4 and F4 --------------------------- */

/* Takes a frame of another device, in the interrupt. `flags` are those of quoring_can_t. */
typedef void quoring_stm32_listener_t(const quoring_can_frame_t *frame, uint8_t flags);

/* Starts the controller for the identifiers, bit rates and flags in `can`, and fills in the rest
 * of it for quoring_add_can(). `clock_hz` is the controller's clock, which must come from a
 * crystal. Without a `listener`, the controller drops the frames of other devices.
 *
 * Returns QUORING_E_BUS if the clock is no multiple of a bit rate or less than 8 times as high, if
 * the controller does not respond, or if it has no CAN FD. */
int quoring_stm32_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener);

/* Call it in the handler of FDCAN1_IT0, or in those of CAN1_TX and CAN1_RX0 with equal priorities.
 * quoring_stm32_can() enables these interrupts. */
void quoring_stm32_can_interrupt(void);

/* Sends a frame of your own, from any task or interrupt. Returns QUORING_BUSY if there is no space,
 * and QUORING_E_TOO_LARGE if its format cannot hold it. */
int quoring_stm32_can_send(const quoring_can_frame_t *frame, uint8_t flags);

#ifdef __cplusplus
}
#endif
#endif

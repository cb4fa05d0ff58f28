/* The port for STM32F1, F4, G0, G4, H7 and L4. It uses only registers, so it works alongside any
 * HAL.
 *
 * Compile its sources with the family macro defined, such as QUORING_STM32G0. Your program sets up
 * the clocks and the pins, and enables the clocks of TIM2 and of the CAN controller. The clock,
 * flash and CAN parts are independent. "Other C ports" in the guide lists what the port was tested
 * on.
 *
 * In an STM32CubeMX project, start the port after all MX_..._Init() functions. It overrides their
 * settings for its timers and CAN controllers. Interrupt handlers may keep their HAL calls.
 *
 * On a G0 with more than 128 KiB, quoring_stm32_clock() and quoring_stm32_flash() disable prefetch,
 * because it can deliver wrong instructions there (erratum 2.2.10 of ST's ES0548).
 */
#ifndef QUORING_STM32_H
#define QUORING_STM32_H

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Returns the cause and the fix of the last setup error that the port has found, or NULL. For those
 * errors, quoring_text() lists only the library's causes. A text that starts with "warning"
 * describes a suspect setup with which the port has started anyway. */
const char *quoring_stm32_refusal(void);

/* ---- Clock, sleep and output, on TIM2 -----------------------------------------------------------
 * These functions need no interrupt handler. TIM2 stops in Stop and Standby, so do not use these
 * modes. On the F1, whose timers are 16-bit, the port also uses TIM3, so enable its clock. The
 * resolution is then 100 us.
 */

/* Starts TIM2, and sets the clock and the chip id in `config`. `timer_hz` is the timer's input
 * clock: twice the APB clock if that is prescaled. Returns QUORING_E_ARGUMENT unless it is whole
 * megahertz, and QUORING_E_CLOCK_STOOD if the timer's clock is not enabled or the timer is the HAL
 * time base. */
int quoring_stm32_clock(quoring_config_t *config, uint32_t timer_hz);

/* Returns the time. Interrupt-safe. */
uint64_t quoring_stm32_now_us(void);

/* For a main loop: sleeps until this time or any interrupt, for a second at most. */
void quoring_stm32_sleep_until(uint64_t time_us);

/* Makes the next sleep return at once. Call it in an interrupt that has work for the loop. */
void quoring_stm32_wake(void);

/* Keeps the pin of TIM2's channel 2 high until this time, for a minute at most, or 6 s on the F1.
 * The timer switches the output off in hardware, even if the program hangs or crashes. The pin
 * floats after a reset, so pull it down. */
void quoring_stm32_drive_until(uint64_t end_us);

/* ---- Four more output pins, on TIM3 -------------------------------------------------------------
 * They need no interrupt handler. The F1 has none of them, because its clock needs TIM3. The L41x
 * to L44x have no TIM3.
 */

/* Starts TIM3 with all four channels low. First enable its clock, and call quoring_stm32_clock().
 * Afterward, assign only the pins that you use. `timer_hz` and the errors are those of that
 * function. On the F1, it returns QUORING_E_FEATURE. After an error, no pin goes on. */
int quoring_stm32_pins(uint32_t timer_hz);

/* Like quoring_stm32_drive_until(), for the pins of TIM3's channels 1 to 4, and for 6 s at most. A
 * pin goes off up to 300 us early, and never late. Use one as `drive_until` of a quoring_pin_t. */
void quoring_stm32_drive_pin1_until(uint64_t end_us);
void quoring_stm32_drive_pin2_until(uint64_t end_us);
void quoring_stm32_drive_pin3_until(uint64_t end_us);
void quoring_stm32_drive_pin4_until(uint64_t end_us);

/* ---- Flash ----------------------------------------------------------------------------------- */

/* Fills `flash` for the pages from `address` on, which your linker script leaves free. If sectors
 * differ in size, as on the F4, the page size is that of the smallest. The F4 needs a 2.7 V supply,
 * and the F1 its HSI oscillator. For an F105 or F107, define STM32F105xC or STM32F107xC, as
 * STM32CubeMX does.
 *
 * An erase started by the node can continue between polls, and no other code may write or erase
 * flash meanwhile. So first call `flash->read` with size 0, which waits for the erase to finish. A
 * start or a repair waits in the same way, without calling `idle`. The port leaves the flash locked
 * or unlocked, as it found it.
 *
 * A node needs five pages, and a witness two. Returns QUORING_E_LOG_SPACE for fewer than two.
 * Returns QUORING_E_PAGE if the range is not whole pages of this chip, and for the L4+, the H7A3
 * and H7Bx, a G47x or G48x with one bank, an F4 with the option DB1M, and an F1's second bank. */
int quoring_stm32_flash(quoring_flash_t *flash, uint32_t address, uint32_t size);

/* Like quoring_stm32_flash(), and verifies that the program keeps running during an erase: the chip
 * has two banks, the log lies in the upper one, and the program ends in the lower one. That allows
 * much shorter timeouts. `program_end` is the first address after the image in flash. With an
 * STM32CubeMX linker script, limit the FLASH region to the lower bank, and pass
 *
 *     extern char _sidata[], _sdata[], _edata[];
 *     uint32_t program_end = (uint32_t)_sidata + (uint32_t)(_edata - _sdata);
 *
 * Any read of the upper bank stalls the chip until the erase ends, so neither your code nor DMA may
 * read there while a node runs. The port cannot check that. The chip id, the calibration values and
 * the OTP area are in physical bank 1, so read them before the start if the banks can be swapped.
 *
 * Returns QUORING_E_PAGE for another layout, and QUORING_E_ARGUMENT if `program_end` is not in
 * flash, or lies before the vector table or the port's own code or constants.
 * quoring_stm32_refusal() names the fix. */
int quoring_stm32_flash_in_separate_bank(quoring_flash_t *flash, uint32_t address, uint32_t size, uint32_t program_end);

/* Returns the worst-case flash timing for quoring_derive_timeouts(), or NULL before the flash is
 * opened. Erases count as background only after quoring_stm32_flash_in_separate_bank(). */
const quoring_flash_timing_t *quoring_stm32_flash_timing(void);

/* On the G0, G4 and L4, reading a torn word (power failed during its write) raises an NMI. Start
 * the NMI handler with
 *
 *     if (quoring_stm32_nmi()) return;
 *
 * quoring_stm32_flash() raises one NMI to check that. Without the line, the board hangs in the
 * handler at its first start, or gets QUORING_E_CALLBACK. The function claims each NMI during a
 * read of the port, unless a clock has failed. */
bool quoring_stm32_nmi(void);

/* Copies whole 4-byte words from flash, and returns QUORING_E_FLASH if one of them is torn. Use it
 * in a custom `read`. */
int quoring_stm32_read(uint32_t address, void *bytes, size_t size);

/* ---- Checksums ------------------------------------------------------------------------------- */

/* Enables the CRC unit's clock, and passes the unit to quoring_add_crc(). On the F1, F4, H7A3 and
 * H7Bx it does nothing and returns QUORING_OK, so the checksums stay in software.
 *
 * Tasks and interrupts may use the unit too, with any settings, but DMA may not. The port masks
 * interrupts for up to 128 bytes at a time, and then restores your settings. It cannot restore a
 * partial checksum. So finish each checksum before any node function runs, and mask interrupts
 * meanwhile if the node's task can preempt yours. While the unit's clock is off, the port computes
 * in software. */
int quoring_stm32_crc(quoring_config_t *config);

/* ---- CAN, on FDCAN1 of the G0, G4 and H7, or CAN1 of the F1, F4 and L4 -----------------------
 * With CAN FD, all devices on the bus need the same sample points. The port aims at 87.5 %, and at
 * 75 % in the data phase. For others, compile it with QUORING_STM32_SAMPLE_POINT and
 * QUORING_STM32_DATA_SAMPLE_POINT, such as 800 for 80 %.
 */

/* The H7's controllers share one message RAM, of which the port uses this many words. If the HAL
 * runs FDCAN2, use this number as its `MessageRAMOffset`. With two controllers, the port uses twice
 * as many. Up to revision Y, the H74x and H75x can read wrong data while both controllers run (ST's
 * ES0392). quoring_stm32_refusal() warns of that. */
#define QUORING_STM32_CAN_WORDS 768

/* Receives another device's frame, in interrupt context. `flags` are those of quoring_can_t. */
typedef void quoring_stm32_listener_t(const quoring_can_frame_t *frame, uint8_t flags);

/* Starts the controller for the identifiers, bit rates and flags in `can`, and fills in the rest of
 * it for quoring_add_can(). `clock_hz` is the controller's clock after any divider, and must come
 * from a crystal. Without a `listener`, the controller drops the frames of other devices. Frames
 * still pending from an earlier start are dropped, even if this call fails. On bxCAN, the port uses
 * filter bank 0, and the next ones for quoring_stm32_command_filter().
 *
 * Returns QUORING_E_BUS if the clock is not a multiple of a bit rate or is less than 8 times that
 * rate, if it cannot meet a sample point that you specified, if the controller does not respond
 * or does not support CAN FD, or if the HAL has given FDCAN2 of an H7 some of the port's memory. */
int quoring_stm32_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener);

/* Call it in the handler of FDCAN1_IT0, or in those of CAN1_TX and CAN1_RX0 with equal priorities.
 * quoring_stm32_can() enables these interrupts. The handler may check the controller's flags first,
 * as for an interrupt that is shared with TIM16 or USB.
 *
 * Without this call, the board hangs in the handler at the first frame. If the HAL clears the FDCAN
 * flags instead, the bus reports QUORING_BUS_FAILED, and quoring_stm32_refusal() names the cause.
 * The port cannot detect a HAL callback that consumes the frames. */
void quoring_stm32_can_interrupt(void);

/* Gives the frames with this identifier the controller's second receive FIFO, so that other frames
 * cannot crowd them out while an erase stalls the chip. The controller does that for its command
 * inputs when it opens. Without a controller, call it after you have started the bus with a
 * listener and before you send. A new start undoes it.
 *
 * **That FIFO has its own interrupt, or the board hangs at the first command.** On bxCAN, also call
 * quoring_stm32_can_interrupt() in the handler of CAN1_RX1, or CAN2_RX1, at the same priority. On
 * FDCAN, a handler that checks the flags must accept RF1N too.
 *
 * Without an interrupt, the FIFO keeps 2 frames on a G0 or G4, 4 on an H7, and 3 on bxCAN. If more
 * arrive, it keeps the newest one, and the port calls `on_overrun` with interrupts masked.
 *
 * Returns QUORING_E_TOO_LARGE, and removes all these filters, if none is free. FDCAN has 27 for
 * 11-bit identifiers and 7 for 29 bits. bxCAN has 13: the banks after the port's own. */
int quoring_stm32_command_filter(uint8_t bus, uint32_t id, uint8_t flags, void (*on_overrun)(void));

/* Sends a frame of your own, from any task or interrupt. Frames leave in order, and the cluster
 * leaves one of the three mailboxes to you. Returns QUORING_BUSY if there is no space, and
 * QUORING_E_TOO_LARGE if it is too long for its format.
 *
 * The frame stays pending through bus-off, and for as long as nobody acknowledges it, even for
 * hours. So do not drive an output with this function, but with quoring_stm32_can_send_until(). */
int quoring_stm32_can_send(const quoring_can_frame_t *frame, uint8_t flags);

/* ---- Frames that must not arrive late -----------------------------------------------------------
 * "Actuators and panels" in the guide explains them and their limits.
 */

/* Prepares quoring_stm32_can_send_until(). Call it when the clock and the flash are in `config`,
 * and with interrupts enabled. It uses TIM2 channel 3, and raises that timer's interrupt once.
 * Without the next function in its handler, the board hangs there or gets QUORING_E_CALLBACK. */
int quoring_stm32_withdrawal(quoring_config_t *config);

/* Call it in the TIM2 handler, without checking the timer's flags. That interrupt must have the
 * same priority as the CAN interrupts. */
void quoring_stm32_timer_interrupt(void);

/* Like quoring_stm32_can_send(), but withdraws (aborts) the frame if it cannot arrive by `end_us`,
 * such as quoring_drive_end(). At the earliest such deadline, all pending frames are dropped. They
 * are also dropped before the node erases flash, which can stall all interrupts. Call it in the
 * node's loop or task, because an interrupt could send just before an erase. On the H7, keep the
 * log in a bank without code, because the loop could send from its cache and then stall for
 * seconds. After quoring_stm32_flash_in_separate_bank(), an erase neither drops frames nor shortens
 * their deadlines.
 *
 * Returns QUORING_E_EXPIRED if it is too late already, and QUORING_E_CALLBACK without
 * quoring_stm32_withdrawal(). */
int quoring_stm32_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* Withdraws all frames pending in the controller. The cluster resends its own. Call it first in
 * each handler that ends in a loop, such as HardFault_Handler, and before you erase flash yourself,
 * because the TIM2 interrupt cannot run then. */
void quoring_stm32_can_withdraw(void);

/* ---- A second bus, on FDCAN2 or CAN2 ------------------------------------------------------------
 * Compile the port with QUORING_STM32_SECOND_CAN defined. Otherwise the functions below do not
 * link. The port then owns both controllers, and they have the same sample points.
 *
 *   chips                    handler of the second controller       also define the chip
 *   F105, F107               CAN2_TX and CAN2_RX0                   STM32F105xC, STM32F107xC
 *   F4                       CAN2_TX and CAN2_RX0
 *   G0B1, G0C1               TIM16_FDCAN_IT0, which both share
 *   G47x, G48x, G491, G4A1   FDCAN2_IT0                             such as STM32G474xx
 *   H7                       FDCAN2_IT0
 *   L496, L4A6               CAN2_TX and CAN2_RX0                   STM32L496xx, STM32L4A6xx
 *
 * The other F1, G4 and L4 have no second controller, so the build fails for them.
 *
 * Call quoring_stm32_can_interrupt() in these handlers too, and give all CAN and TIM2 handlers the
 * same priority. That function, quoring_stm32_withdrawal() and quoring_stm32_can_withdraw() serve
 * both controllers. At a frame's deadline, only its own controller drops its frames.
 */

/* Like quoring_stm32_can(), for the second controller, and fills in `can` for
 * quoring_add_second_can(). CAN2 also needs the CAN1 clock; without it, this returns QUORING_E_BUS.
 * Start both controllers before you send. */
int quoring_stm32_second_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener);

/* Like quoring_stm32_can_send() and quoring_stm32_can_send_until(), on the second bus. */
int quoring_stm32_second_can_send(const quoring_can_frame_t *frame, uint8_t flags);
int quoring_stm32_second_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

#ifdef __cplusplus
}
#endif
#endif

/* The port for STM32F1, F4, G0, G4, H7 and L4. It uses only registers, so it works beside any HAL.
 *
 * Compile its sources with the name of the family defined, such as QUORING_STM32G0. Your program
 * sets up the clocks and the pins, and enables the clocks of TIM2 and of the CAN controller. The
 * parts for the clock, the flash and CAN work without each other. "Other ports for C" in the manual
 * says on what the port has run.
 *
 * In a project of STM32CubeMX, start the port after all functions MX_..._Init(). It replaces their
 * settings of its timers and CAN controllers, and the handlers may keep their calls of the HAL.
 *
 * On a G0 with more than 128 KiB, quoring_stm32_clock() and quoring_stm32_flash() switch prefetch
 * off, because it can deliver wrong instructions there (erratum 2.2.10 of ST's ES0548).
 */
#ifndef QUORING_STM32_H
#define QUORING_STM32_H

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Returns the cause and the fix of the last setup error that the port has found, or NULL. For those
 * errors, quoring_text() knows only the causes in the library. A text that begins with "warning"
 * describes a suspect setup with which the port has started anyway. */
const char *quoring_stm32_refusal(void);

/* ---- Clock, sleep and output, on TIM2 -----------------------------------------------------------
 * These functions need no interrupt handler. TIM2 stands still in Stop and Standby, so do not use
 * these modes. On the F1, whose timers have 16 bits, the port also takes TIM3, so enable its clock.
 * The time then has steps of 100 us.
 */

/* Starts TIM2, and sets the clock and the chip id in `config`. `timer_hz` is the timer's input:
 * twice the clock of its bus if that is divided. Returns QUORING_E_ARGUMENT unless it is whole
 * megahertz, and QUORING_E_CLOCK_STOOD if the timer's clock is not enabled. If the timer is the
 * time base of the HAL, its tick stops, HAL_Delay() hangs, and quoring_stm32_refusal() warns. */
int quoring_stm32_clock(quoring_config_t *config, uint32_t timer_hz);

/* Returns the time. Interrupts may call it. */
uint64_t quoring_stm32_now_us(void);

/* For a main loop: sleeps until this time or any interrupt, for a second at most. */
void quoring_stm32_sleep_until(uint64_t time_us);

/* Makes the next sleep return at once. Call it in an interrupt that has work for the loop. */
void quoring_stm32_wake(void);

/* Keeps the pin of TIM2's channel 2 high until this time, for a minute at most, or 6 s on the F1.
 * The timer ends the output by itself, also if the program hangs or crashes. The pin floats after a
 * reset, so pull it down. */
void quoring_stm32_drive_until(uint64_t end_us);

/* ---- Flash ----------------------------------------------------------------------------------- */

/* Fills `flash` for the pages from `address` on, which your linker script leaves free. If sectors
 * differ in size, as on the F4, it uses as much of each as the smallest one has. The F4 needs a
 * supply of 2.7 V, and the F1 its oscillator HSI. For an F105 or F107, define STM32F105xC or
 * STM32F107xC, as STM32CubeMX does.
 *
 * An erase of the node can go on between two polls, and no other code may write or erase flash
 * meanwhile. So first call `flash->read` with a size of 0, which waits for its end. A start or a
 * repair waits for it in the same way, without the hook `idle`. The port leaves the flash locked or
 * unlocked, as it has found it.
 *
 * A node needs five pages, and a witness two. Returns QUORING_E_LOG_SPACE for fewer than two.
 * Returns QUORING_E_PAGE if the range is not whole pages of this chip, and for the L4+, the H7A3
 * and H7Bx, a G47x or G48x with one bank, an F4 with the option DB1M, and an F1's second bank. */
int quoring_stm32_flash(quoring_flash_t *flash, uint32_t address, uint32_t size);

/* Does quoring_stm32_flash(), and verifies that the program runs on during an erase: the chip has
 * two banks, the log lies in the upper one, and the program ends in the lower one. That allows much
 * shorter timeouts. `program_end` is the first address after the image in flash. With a linker
 * script of STM32CubeMX, limit the region FLASH to the lower bank, and pass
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

/* Returns the worst-case times of the flash for quoring_derive_timeouts(), or NULL before the flash
 * is opened. Erases count as background only after quoring_stm32_flash_in_separate_bank(). */
const quoring_flash_timing_t *quoring_stm32_flash_timing(void);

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

/* ---- Checksums ------------------------------------------------------------------------------- */

/* Enables the clock of the CRC unit, and passes the unit to quoring_add_crc(). On the F1, F4, H7A3
 * and H7Bx it does nothing and returns QUORING_OK, so the checksums stay in software.
 *
 * Tasks and interrupts may use the unit too, with any settings, but DMA may not. The port masks
 * interrupts for up to 128 bytes at a time, and then puts your settings back. It cannot put back a
 * sum that you have begun. So finish each sum before any function of the node runs, and mask
 * interrupts meanwhile if the node's task can preempt yours. While the unit's clock is off, the
 * port computes in software. */
int quoring_stm32_crc(quoring_config_t *config);

/* ---- CAN, on FDCAN1 of the G0, G4 and H7, or CAN1 of the F1, F4 and L4 -----------------------
 * With CAN FD, all devices on the bus need the same sample points. The port aims at 87.5 %, and at
 * 75 % for the data. For others, compile it with QUORING_STM32_SAMPLE_POINT and
 * QUORING_STM32_DATA_SAMPLE_POINT, such as 800 for 80 %.
 */

/* The H7's controllers share one memory, of which the port takes this many words. If the HAL runs
 * FDCAN2, use this number as its `MessageRAMOffset`. With two controllers, the port takes twice as
 * many. Up to revision Y, the H74x and H75x can read wrong data while both controllers run (ST's
 * ES0392). quoring_stm32_refusal() warns of that, and of overlapping memory. */
#define QUORING_STM32_CAN_WORDS 768

/* Takes a frame of another device, in the interrupt. `flags` are those of quoring_can_t. */
typedef void quoring_stm32_listener_t(const quoring_can_frame_t *frame, uint8_t flags);

/* Starts the controller for the identifiers, bit rates and flags in `can`, and fills in the rest
 * of it for quoring_add_can(). `clock_hz` is the controller's clock after any divider, and must
 * come from a crystal. Without a `listener`, the controller drops the frames of other devices.
 * Frames that wait from an earlier start are dropped, also if this one fails. On bxCAN, the port
 * takes the filter bank 0.
 *
 * Returns QUORING_E_BUS if the clock is no multiple of a bit rate or less than 8 times as high, if
 * it cannot give a sample point that you have stated, if the controller does not respond, or if it
 * has no CAN FD. */
int quoring_stm32_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener);

/* Call it in the handler of FDCAN1_IT0, or in those of CAN1_TX and CAN1_RX0 with equal priorities.
 * quoring_stm32_can() enables these interrupts. The handler may check the controller's flags first,
 * as for an interrupt that is shared with TIM16 or USB.
 *
 * Without this call, the board hangs in the handler at the first frame. If the HAL clears the flags
 * of FDCAN instead, the bus reports QUORING_BUS_FAILED, and quoring_stm32_refusal() names the cause.
 * The port cannot notice a callback of the HAL that takes the frames itself. */
void quoring_stm32_can_interrupt(void);

/* Sends a frame of your own, from any task or interrupt. Frames leave in order, and the cluster
 * leaves one of the three mailboxes to you. Returns QUORING_BUSY if there is no space, and
 * QUORING_E_TOO_LARGE if its format cannot hold it.
 *
 * The frame waits through bus-off, and for as long as nobody acknowledges it, even for hours. So do
 * not drive an output with this function, but with quoring_stm32_can_send_until(). */
int quoring_stm32_can_send(const quoring_can_frame_t *frame, uint8_t flags);

/* ---- Frames that must not arrive late -----------------------------------------------------------
 * The chapter "Other devices on the bus" explains them, and names their limits.
 */

/* Prepares quoring_stm32_can_send_until(). Call it when the clock and the flash are in `config`,
 * and while interrupts are on. It takes channel 3 of TIM2, and raises that timer's interrupt once.
 * Without the next function in its handler, the board hangs there or gets QUORING_E_CALLBACK. */
int quoring_stm32_withdrawal(quoring_config_t *config);

/* Call it in the handler of TIM2, without checking the timer's flags. That interrupt must have the
 * same priority as those of CAN. */
void quoring_stm32_timer_interrupt(void);

/* Does quoring_stm32_can_send(), and withdraws the frame if it cannot arrive by `end_us`, such as
 * quoring_drive_end(). When the first of these times comes, all waiting frames are dropped. So they
 * are before an erase of the node, which can stop all interrupts. Call it in the node's loop or
 * task, because an interrupt could send just before an erase. On the H7, keep the log in a bank
 * without code, because the loop could send from its cache and then stall for seconds. After
 * quoring_stm32_flash_in_separate_bank(), an erase neither drops frames nor shortens their time.
 *
 * Returns QUORING_E_EXPIRED if it is too late already, and QUORING_E_CALLBACK without
 * quoring_stm32_withdrawal(). */
int quoring_stm32_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* Withdraws all frames that wait in the controller. The cluster repeats its own. Call it first in
 * each handler that ends in a loop, such as HardFault_Handler, and before you erase flash yourself,
 * because the interrupt of TIM2 cannot run then. */
void quoring_stm32_can_withdraw(void);

/* ---- A second bus, on FDCAN2 or CAN2 ------------------------------------------------------------
 * Compile the port with QUORING_STM32_SECOND_CAN defined. Otherwise the linker misses the functions
 * below. The port then owns both controllers, and they have the same sample points.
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
 * Call quoring_stm32_can_interrupt() in these handlers too, and give all handlers of CAN and TIM2
 * the same priority. That function, quoring_stm32_withdrawal() and quoring_stm32_can_withdraw()
 * serve both controllers. When the time of a frame comes, only its own controller drops its frames.
 */

/* Does quoring_stm32_can() for the second controller, and fills in `can` for
 * quoring_add_second_can(). CAN2 needs the clock of CAN1 beside its own, and gets QUORING_E_BUS
 * without it. Start both controllers before you send. */
int quoring_stm32_second_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener);

/* These do quoring_stm32_can_send() and quoring_stm32_can_send_until() on the second bus. */
int quoring_stm32_second_can_send(const quoring_can_frame_t *frame, uint8_t flags);
int quoring_stm32_second_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

#ifdef __cplusplus
}
#endif
#endif

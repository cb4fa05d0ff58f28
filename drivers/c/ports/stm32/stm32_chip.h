/* Register addresses by family, and processor access. The names follow ST's reference manuals. */
#ifndef QUORING_STM32_CHIP_H
#define QUORING_STM32_CHIP_H

#include "../common/quoring_port.h"
#include "quoring_stm32.h"

#if defined(QUORING_STM32G0)
enum { FLASH = 0x40022000, UID = 0x1FFF7590, TIM2_IRQ = 15 };
#elif defined(QUORING_STM32G4) || defined(QUORING_STM32L4)
enum { FLASH = 0x40022000, UID = 0x1FFF7590, TIM2_IRQ = 28 };
#elif defined(QUORING_STM32F1)
enum { FLASH = 0x40022000, UID = 0x1FFFF7E8, TIM2_IRQ = 28 };
#elif defined(QUORING_STM32F4)
enum { FLASH = 0x40023C00, UID = 0x1FFF7A10, TIM2_IRQ = 28 };
#elif defined(QUORING_STM32H7)
enum { FLASH = 0x52002000, UID = 0x1FF1E800, TIM2_IRQ = 28 };
#else
#error "Define the family: QUORING_STM32F1, QUORING_STM32F4, QUORING_STM32G0, QUORING_STM32G4, QUORING_STM32H7 or QUORING_STM32L4."
#endif

#define NVIC_ISER 0xE000E100u
#define NVIC_ISPR 0xE000E200u
#define NVIC_ICPR 0xE000E280u
#define SCB_VTOR 0xE000ED08u
#define DBGMCU_IDCODE 0xE0042000u /* of the F4, G4 and L4 */

#if defined(QUORING_STM32H7)
enum { DBGMCU_IDC = 0x5C001000, H74X_H75X = 0x450, H72X_H73X = 0x483 };
#elif defined(QUORING_STM32G0) || defined(QUORING_STM32G4) || defined(QUORING_STM32L4)
enum { FLASH_KIB = 0x1FFF75E0 };
#endif

/* For functions that would take more flash inlined than called. */
#define NOT_INLINED __attribute__((noinline))

#ifdef QUORING_STM32_MODEL
#include QUORING_STM32_MODEL /* the tests replace the functions below */
#else
static inline uint32_t get(uint32_t address) { return *(volatile uint32_t *)address; }
static inline void put(uint32_t address, uint32_t value) { *(volatile uint32_t *)address = value; }
static inline void put_half(uint32_t address, uint16_t value) { *(volatile uint16_t *)address = value; }
static inline void put_byte(uint32_t address, uint8_t value) { *(volatile uint8_t *)address = value; }
static inline uint32_t linked_at(uintptr_t pointer) { return (uint32_t)pointer; }
static inline void barrier(void) { __asm__ volatile("dsb\n isb" ::: "memory"); }
static inline void restore_interrupts(uint32_t mask) { __asm__ volatile("msr primask, %0" ::"r"(mask) : "memory"); }

/* The ISB discards what a debugged chip may fetch wrongly at wakeup (erratum 2.2.8 of ES0430). */
static inline void wait_for_interrupt(void) { __asm__ volatile("dsb\n wfi\n isb" ::: "memory"); }

static inline uint32_t mask_interrupts(void)
{
    uint32_t mask;
    __asm__ volatile("mrs %0, primask\n cpsid i" : "=r"(mask)::"memory");
    return mask;
}

#ifdef QUORING_STM32H7
static inline void mask_faults(void) { __asm__ volatile("cpsid f" ::: "memory"); }
static inline void unmask_faults(void) { __asm__ volatile("cpsie f" ::: "memory"); }
#endif
#endif

/* The bits of FLASH_ACR for the cache that stores data from flash. The F1 has none, and the H7
 * has another one. */
#if defined(QUORING_STM32G0)
enum { CACHE_ENABLE = 1 << 9, CACHE_RESET = 1 << 11 };
#elif defined(QUORING_STM32F1) || defined(QUORING_STM32H7)
enum { CACHE_ENABLE = 0, CACHE_RESET = 0 };
#else
enum { CACHE_ENABLE = 1 << 10, CACHE_RESET = 1 << 12 };
#endif

/* Switches that cache off, and returns the argument for resume_cache(). On the F4, G4 and L4, a
 * write to one bank can corrupt it while the program reads the other (erratum 2.2.2 of ES0430). */
static inline uint32_t suspend_cache(void)
{
    uint32_t control = get(FLASH);
    put(FLASH, control & ~(uint32_t)CACHE_ENABLE);
    return control & CACHE_ENABLE;
}

/* Empties the cache, and switches it on if it was on. */
static inline void resume_cache(uint32_t enable)
{
    uint32_t control = get(FLASH);
    put(FLASH, control | CACHE_RESET);
    put(FLASH, control);
    put(FLASH, control | enable);
}

/* A G0 with more than 128 KiB can prefetch wrong instructions at a branch between its banks,
 * whatever its options say (erratum 2.2.10 of ES0548). HAL_Init() switches prefetch on. */
#ifdef QUORING_STM32G0
enum { ACR_PRFTEN = 1 << 8 };

static inline void stop_faulty_prefetch(void)
{
    if ((get(FLASH_KIB) & 0xFFFF) > 128) put(FLASH, get(FLASH) & ~(uint32_t)ACR_PRFTEN);
}
#else
static inline void stop_faulty_prefetch(void) {}
#endif

/* Why the port does not start, or what it warns of. */
typedef enum {
    NO_REFUSAL,
    ODD_TIMER_CLOCK,
    TIMER_IS_OFF,
    TIMER_IS_TAKEN,
    NO_TIMER_HANDLER,
    NO_WHOLE_PAGES,
    ONE_BANK,
    LOG_IN_LOWER_BANK,
    PROGRAM_IN_UPPER_BANK,
    WRONG_PROGRAM_END,
    NO_NMI_HANDLER,
    CAN_IS_OFF,
    NO_CAN_HANDLER,
    NO_BIT_TIMING,
    NO_CAN_FD,
    CAN_MEMORY_IS_TAKEN,
    OLD_REVISION,
    NO_LISTENER,
    NO_FREE_FILTER,
    NO_PIN_TIMER,
    PIN_TIMER_IS_TAKEN
} refusal_t;

/* Each source defines these, because a program may compile only some of them. */
QUORING_WEAK uint8_t quoring_stm32_last_refusal;
QUORING_WEAK bool quoring_stm32_has_separate_bank; /* verified: an erase stalls nothing */

/* Keeps the cause for quoring_stm32_refusal(), and returns the error. */
static inline int refuse(refusal_t refusal, int error)
{
    quoring_stm32_last_refusal = (uint8_t)refusal;
    return error;
}

/* Does the same for a setup that is suspect, but may work. */
static inline void warn_of(refusal_t warning) { quoring_stm32_last_refusal = (uint8_t)warning; }

/* Returns whether a torn word would be caught. */
bool quoring_stm32_is_guarded(void);

/* A CAN controller. */
typedef enum { FIRST, SECOND } controller_t;

#ifdef QUORING_STM32_SECOND_CAN
enum { CONTROLLERS = 2 };
#else
enum { CONTROLLERS = 1 };
#endif

/* With one controller this is a constant, so the compiler leaves out all code for the second. */
#define IS_SECOND(controller) (CONTROLLERS == 2 && (controller) == SECOND)

/* Returns the settings of a bus. Their `bit_rate` is 0 before its controller is started. */
const quoring_can_t *quoring_stm32_bus(controller_t controller);

/* Returns whether a frame with this identifier waits in the controller. */
bool quoring_stm32_can_holds(uint32_t id, uint8_t flags, controller_t controller);

/* These do quoring_stm32_can_send() and quoring_stm32_can_withdraw() for one controller. If there
 * is no other, they are those functions, which saves their flash. */
#ifdef QUORING_STM32_SECOND_CAN
int quoring_stm32_send_on(controller_t controller, const quoring_can_frame_t *frame, uint8_t flags);
void quoring_stm32_withdraw_from(controller_t controller);
#else
#define quoring_stm32_send_on(controller, frame, flags) quoring_stm32_can_send(frame, flags)
#define quoring_stm32_withdraw_from(controller) quoring_stm32_can_withdraw()
#endif

/* Lets TIM2 interrupt at this time or earlier. Returns false if it is too late for that. Call it
 * with interrupts masked. */
bool quoring_stm32_set_alarm(uint64_t time_us);
void quoring_stm32_clear_alarm(void);

#endif

/* Reads flash that may contain a torn word from a power loss. ECC raises a fault for such a word,
 * and without a guard the board would never start again. */
#include <string.h>

#include "stm32_chip.h"

static void copy(uint32_t address, uint8_t *bytes, size_t size)
{
    barrier();
    for (uint32_t at = 0; at < size; at += 4) {
        uint32_t word = get(address + at);
        memcpy(bytes + at, &word, 4);
    }
    barrier(); /* a fault comes before the caller continues */
}

#if defined(QUORING_STM32F1) || defined(QUORING_STM32F4) /* They have no error correction. */

bool quoring_stm32_nmi(void) { return false; }
bool quoring_stm32_is_guarded(void) { return true; }

int quoring_stm32_read(uint32_t address, void *bytes, size_t size)
{
    copy(address, bytes, size);
    return QUORING_OK;
}

#elif defined(QUORING_STM32H7) /* It raises a bus fault, which is ignored while faults are masked. */

#define SCB_CCR 0xE000ED14u
#define SCB_DCIMVAC 0xE000EF5Cu
enum { CCR_BFHFNMIGN = 1 << 8, CCR_DC = 1 << 16, CACHE_LINE = 32 };
enum { SR = 0x10, CLEAR = 0x14, SNECCERR = 1 << 25, DBECCERR = 1 << 26 };

bool quoring_stm32_nmi(void) { return false; }
bool quoring_stm32_is_guarded(void) { return true; }

/* Returns whether a bank has rejected a word since the last call. */
static bool take_rejection(void)
{
    uint32_t flags = 0;
    for (uint32_t bank = FLASH; bank <= FLASH + 0x100; bank += 0x100) {
        flags |= get(bank + SR);
        put(bank + CLEAR, SNECCERR | DBECCERR);
    }
    return flags & DBECCERR;
}

int quoring_stm32_read(uint32_t address, void *bytes, size_t size)
{
    mask_faults();
    uint32_t control = get(SCB_CCR);
    /* The cache would show what the flash contained before its last erase or write. */
    if (control & CCR_DC) {
        uint32_t first = address - address % CACHE_LINE;
        for (uint32_t line = first; line < address + size; line += CACHE_LINE) put(SCB_DCIMVAC, line);
    }
    take_rejection();
    put(SCB_CCR, control | CCR_BFHFNMIGN);
    copy(address, bytes, size);
    put(SCB_CCR, control);
    barrier();
    bool is_rejected = take_rejection(); /* before HAL_FLASH_IRQHandler() can clear the flag */
    unmask_faults();
    return is_rejected ? QUORING_E_FLASH : QUORING_OK;
}

#else /* The others raise the NMI. */

#define SCB_ICSR 0xE000ED04u
#define ICSR_NMIPENDSET (1u << 31)
#define ECCR_DETECTED (1u << 31 | 1u << 29) /* ECCD, and ECCD2 of chips that read two words at once */

#ifdef QUORING_STM32G0
enum { FIRST_ECCR = FLASH + 0x18, LAST_ECCR = FLASH + 0x1C }; /* one for each bank */
enum { CLOCK_FAILURES = 1 << 8 | 1 << 9 };                    /* CSSF and LSECSSF raise the NMI */
#else
enum { FIRST_ECCR = FLASH + 0x18, LAST_ECCR = FIRST_ECCR };
enum { CLOCK_FAILURES = 1 << 8 };
#endif
enum { RCC_CIFR = 0x4002101C };

static volatile enum { IDLE, READING, REJECTED } phase;

/* Returns whether a word was rejected since the last call. */
static bool take_rejection(void)
{
    uint32_t all = 0;
    for (uint32_t address = FIRST_ECCR; address <= LAST_ECCR; address += 4) {
        uint32_t flags = get(address);
        put(address, flags); /* writing a flag back clears it */
        all |= flags;
    }
    barrier();
    return all & ECCR_DETECTED;
}

/* A torn word can corrupt the ECC flags (erratum 2.2.3 of ES0430), so during a read only a failed
 * clock counts as another cause. Outside a read, a rejected word means a damaged program. */
bool quoring_stm32_nmi(void)
{
    if (phase == IDLE) return false;
    if (!take_rejection() && (get(RCC_CIFR) & CLOCK_FAILURES)) return false;
    phase = REJECTED;
    return true;
}

/* Returns whether the handler has claimed an NMI in this phase. */
static bool end_phase(void)
{
    bool is_rejected = phase == REJECTED;
    phase = IDLE;
    return is_rejected;
}

bool quoring_stm32_is_guarded(void)
{
    phase = READING;
    put(SCB_ICSR, ICSR_NMIPENDSET);
    barrier();
    return end_phase();
}

int quoring_stm32_read(uint32_t address, void *bytes, size_t size)
{
    take_rejection(); /* the flag of a corrected error would hide all others */
    uint32_t cache = suspend_cache(); /* it would return a rejected word without another NMI */
    phase = READING;
    copy(address, bytes, size);
    resume_cache(cache);
    return end_phase() ? QUORING_E_FLASH : QUORING_OK;
}

#endif

/* Checksums from the CRC unit. */
#include "stm32_chip.h"

#if defined(QUORING_STM32F1) || defined(QUORING_STM32F4)

/* Their unit supports only the Ethernet polynomial. */
int quoring_stm32_crc(quoring_config_t *config)
{
    (void)config;
    return QUORING_OK;
}

#else

#if defined(QUORING_STM32H7)
enum { CRC = 0x58024C00, RCC_ENR = 0x580244E0, ENR_CRCEN = 1 << 19 };
#elif defined(QUORING_STM32G0)
enum { CRC = 0x40023000, RCC_ENR = 0x40021038, ENR_CRCEN = 1 << 12 };
#else
enum { CRC = 0x40023000, RCC_ENR = 0x40021048, ENR_CRCEN = 1 << 12 };
#endif

enum { DR = 0x00, CR = 0x08, INIT = 0x10, POL = 0x14 };
enum { CR_RESET = 1, CR_REV_IN_BYTES = 1 << 5, CR_REV_OUT = 1 << 7 };
enum { CASTAGNOLI = 0x1EDC6F41, LONGEST_PIECE = 128 };

typedef uint32_t __attribute__((may_alias)) word_t;

/* The unit starts at 0, because INIT would need the bits of the earlier state reversed, which takes
 * long on a Cortex-M0. That state is added to the first four bytes instead. These two functions
 * return what is left of it. */
static inline uint32_t feed_byte(uint32_t state, uint8_t byte)
{
    put_byte(CRC + DR, (uint8_t)(byte ^ state));
    return state >> 8;
}

/* The unit takes the highest byte of a word first. There is at least one word. */
static inline uint32_t feed_words(uint32_t state, const word_t *word, const word_t *end)
{
    put(CRC + DR, __builtin_bswap32(*word++ ^ state));
    while (word != end) put(CRC + DR, __builtin_bswap32(*word++));
    return 0;
}

/* Returns the state of the checksum after these bytes. */
static inline uint32_t feed(uint32_t state, const uint8_t *at, const uint8_t *end)
{
    put(CRC + INIT, 0);
    put(CRC + CR, CR_REV_IN_BYTES | CR_REV_OUT | CR_RESET);
    while ((uintptr_t)at % 4 != 0 && at != end) state = feed_byte(state, *at++);
    if (end - at >= 4) {
        const uint8_t *rest = end - (uintptr_t)end % 4;
        state = feed_words(state, (const void *)at, (const void *)rest);
        at = rest;
    }
    while (at != end) state = feed_byte(state, *at++);
    return get(CRC + DR) ^ state;
}

/* Other code may use the unit between two pieces, and finds its own settings there. */
static uint32_t crc32c(uint32_t crc, const void *bytes, size_t size)
{
    const uint8_t *at = bytes;
    do {
        size_t piece = size < LONGEST_PIECE ? size : LONGEST_PIECE;
        uint32_t mask = mask_interrupts();
        uint32_t polynomial = get(CRC + POL);
        put(CRC + POL, CASTAGNOLI);
        if (get(CRC + POL) != CASTAGNOLI) {
            /* Other code has switched the clock of the unit off, as HAL_CRC_DeInit() does. */
            restore_interrupts(mask);
            return quoring_crc32c(crc, at, size);
        }
        uint32_t initial = get(CRC + INIT), control = get(CRC + CR);
        crc = ~feed(~crc, at, at + piece);
        put(CRC + POL, polynomial);
        put(CRC + INIT, initial);
        put(CRC + CR, control);
        restore_interrupts(mask);
        at += piece;
        size -= piece;
    } while (size > 0);
    return crc;
}

int quoring_stm32_crc(quoring_config_t *config)
{
    const quoring_crc_t crc = {.option.size = sizeof crc, .crc32c = crc32c};
#ifdef QUORING_STM32H7
    /* The others have the unit and its clock at other addresses. */
    uint32_t device = get(DBGMCU_IDC) & 0xFFF;
    if (device != H74X_H75X && device != H72X_H73X) return QUORING_OK;
#endif
    uint32_t mask = mask_interrupts();
    put(RCC_ENR, get(RCC_ENR) | ENR_CRCEN);
    (void)get(RCC_ENR); /* waits until the clock runs */
    restore_interrupts(mask);
    return quoring_add_crc(config, &crc);
}

#endif

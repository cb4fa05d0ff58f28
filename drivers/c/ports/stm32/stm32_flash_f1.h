/* The part of stm32_flash.c for the F1. An erase names its page in the register AR. */

enum { WORD = 2, HAS_EQUAL_PAGES = true, LONGEST_WAIT = 1 << 21, FLASH_KIB = 0x1FFFF7E0, BANK = 512 * KIB };
enum { WRITE_US = 256 / WORD * 70, ERASE_US = 40000 };
enum { KEYR = 0x04, SR = 0x0C, CLEAR = SR, CR = 0x10, AR = 0x14 };
enum { SR_BUSY = 1, SR_ERRORS = 0x14 };
enum { CR_IDLE = 0, CR_WRITE = 1, CR_ERASE = 2, CR_START = 1 << 6, CR_LOCK = 1 << 7 };

/* Only a debugger can read the id of these chips, so the program must name the connectivity line. */
#if defined(STM32F105xC) || defined(STM32F107xC)
enum { LARGEST_WITH_SMALL_PAGES = 0 };
#else
enum { LARGEST_WITH_SMALL_PAGES = 128 * KIB };
#endif

static page_t find_page(uint32_t offset)
{
    uint32_t total = (get(FLASH_KIB) & 0xFFFF) * KIB;
    uint32_t size = total <= LARGEST_WITH_SMALL_PAGES ? KIB : 2 * KIB;
    bool exists = offset < total && offset < BANK && offset % size == 0;
    return (page_t){exists ? size : 0, 0};
}

/* The port does not support the second bank of the largest chips. */
static uint32_t find_upper_bank(void) { return 0; }

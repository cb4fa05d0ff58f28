/* The part of stm32_flash.c for the F4. A bank has four sectors of 16 KiB, one of 64 KiB, and then
 * those of 128 KiB. */

enum { WORD = 4, HAS_EQUAL_PAGES = false, LONGEST_WAIT = 1 << 27 };
enum { KEYR = 0x04, SR = 0x0C, CLEAR = SR, CR = 0x10, OPTCR = 0x14 };
enum { SR_BUSY = 1 << 16, SR_ERRORS = 0xF2, OPTCR_DB1M = 1 << 30 };
enum { CR_IDLE = 2 << 8 /* 32 bits at a time */, CR_WRITE = CR_IDLE | 1, CR_ERASE = CR_IDLE | 2, CR_START = 1 << 16 };
enum { FLASH_KIB = 0x1FFF7A20 /* in the upper half */, BANK = 1024 * KIB, FIRST_OF_BANK_2 = 16 };
enum { F42X_F43X = 0x419, F469_F479 = 0x434 };
#define CR_LOCK (1u << 31)

static uint32_t largest_sector; /* of the log, in bytes */

enum { WRITE_US = 256 / WORD * 100 };
#define ERASE_US (largest_sector == 16 * KIB ? 500000 : largest_sector == 64 * KIB ? 1100000 : 2000000)

/* On other chips, that bit protects a sector. */
static bool has_option_db1m(void)
{
    uint32_t device = get(DBGMCU_IDCODE) & 0xFFF;
    return (device == F42X_F43X || device == F469_F479) && (get(FLASH + OPTCR) & OPTCR_DB1M);
}

static page_t find_page(uint32_t offset)
{
    const page_t none = {0, 0};
    uint32_t total = (get(FLASH_KIB) >> 16) * KIB;
    if (offset >= total) return none;
    if (total == BANK && has_option_db1m()) return none;
    uint32_t number = 0;
    if (total == 2 * BANK && offset >= BANK) {
        number = FIRST_OF_BANK_2;
        offset -= BANK;
    }
    uint32_t size = offset < 64 * KIB ? 16 * KIB : offset < 128 * KIB ? 64 * KIB : 128 * KIB;
    number += offset < 64 * KIB ? offset / size : 4 + offset / (128 * KIB);
    return offset % size == 0 ? (page_t){size, number << 3} : none;
}

static uint32_t find_upper_bank(void) { return (get(FLASH_KIB) >> 16) * KIB == 2 * BANK ? BANK : 0; }

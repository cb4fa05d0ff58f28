/* The part of stm32_flash.c for the H7. Each bank has its own registers, which change places with
 * it if the banks are swapped. */

enum { WORD = 32, HAS_EQUAL_PAGES = true, LONGEST_WAIT = 1 << 29, SECTOR = 128 * KIB, BANK = 1024 * KIB };
enum { WRITE_US = 256 / WORD * 200, ERASE_US = 2200000 };
enum { KEYR = 0x04, CR = 0x0C, SR = 0x10, CLEAR = 0x14 };
enum { SR_BUSY = 1 | 1 << 2, SR_ERRORS = 0x006E0000 };
enum { CR_IDLE = 3 << 4 /* 64 bits at a time */, CR_WRITE = CR_IDLE | 2, CR_ERASE = CR_IDLE | 4 };
enum { CR_LOCK = 1, CR_START = 1 << 7, CR_ECC_INTERRUPTS = 3 << 25 };
enum { FLASH_KIB = 0x1FF1E880 };

static page_t find_page(uint32_t offset)
{
    const page_t none = {0, 0};
    uint32_t device = get(DBGMCU_IDC) & 0xFFF;
    if (device != H74X_H75X && device != H72X_H73X) return none;
    uint32_t banks = device == H74X_H75X ? 2 : 1;
    uint32_t bank_size = (get(FLASH_KIB) & 0xFFFF) * KIB / banks;
    uint32_t bank = offset / BANK;
    offset %= BANK;
    if (bank >= banks || offset >= bank_size || offset % SECTOR != 0) return none;
    return (page_t){SECTOR, offset / SECTOR << 8};
}

static uint32_t find_upper_bank(void) { return (get(DBGMCU_IDC) & 0xFFF) == H74X_H75X ? BANK : 0; }

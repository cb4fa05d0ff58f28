/* The part of stm32_flash.c for the G0, G4 and L4. An erase names the physical bank, so it must
 * know whether a boot loader has swapped the banks. */

enum { WORD = 8, HAS_EQUAL_PAGES = true, LONGEST_WAIT = 1 << 21, PAGE = 2 * KIB };
enum { KEYR = 0x08, SR = 0x10, CLEAR = SR, CR = 0x14, OPTR = 0x20 };
enum { SR_ERRORS = 0x3FA, CR_IDLE = 0, CR_WRITE = 1, CR_ERASE = 2, CR_START = 1 << 16 };
#define CR_LOCK (1u << 31)

typedef struct {
    uint32_t size;   /* of each bank; 0 for a chip with other pages */
    uint32_t second; /* the offset of the second one; 0 if there is none */
    bool are_swapped;
} banks_t;

#ifdef QUORING_STM32G0

enum { WRITE_US = 4600, ERASE_US = 40000 };
enum { SR_BUSY = 7 << 16, OPTR_NSWAP_BANK = 1 << 20, OPTR_DUAL_BANK = 1 << 21 };
enum { CR_BANK_2 = 1 << 13 | 256 << 3 }; /* its pages count from 256 */

static banks_t find_banks(uint32_t total)
{
    uint32_t options = get(FLASH + OPTR);
    bool has_two = total == 512 * KIB || (total == 256 * KIB && (options & OPTR_DUAL_BANK));
    if (!has_two) return (banks_t){total, 0, false};
    return (banks_t){total / 2, total / 2, !(options & OPTR_NSWAP_BANK)};
}

#else

#ifdef QUORING_STM32G4
enum { WRITE_US = 2700, ERASE_US = 24500 };
#else
enum { WRITE_US = 4000, ERASE_US = 40000 };
#endif
enum { SR_BUSY = 1 << 16, CR_BANK_2 = 1 << 11, OPTR_DUALBANK = 1 << 21, OPTR_DBANK = 1 << 22 };
enum { RCC_APB2ENR = 0x40021060, SYSCFGEN = 1, SYSCFG_MEMRMP = 0x40010000, FB_MODE = 1 << 8 };
enum { G47X_G48X = 0x469, L47X_L48X = 0x415, L49X_L4AX = 0x461, L4RX_L4SX = 0x470, L4PX_L4QX = 0x471 };

static bool are_swapped(void)
{
    /* Without its clock, SYSCFG reads as 0. */
    while (!(get(RCC_APB2ENR) & SYSCFGEN)) put(RCC_APB2ENR, get(RCC_APB2ENR) | SYSCFGEN);
    return get(SYSCFG_MEMRMP) & FB_MODE;
}

static banks_t find_banks(uint32_t total)
{
    const banks_t none = {0, 0, false};
    const banks_t one = {total, 0, false};
    uint32_t options = get(FLASH + OPTR);
    switch (get(DBGMCU_IDCODE) & 0xFFF) {
    case G47X_G48X:
        return options & OPTR_DBANK ? (banks_t){total / 2, 256 * KIB, are_swapped()} : none;
    case L47X_L48X:
    case L49X_L4AX:
        if (total < 1024 * KIB && !(options & OPTR_DUALBANK)) return one;
        return (banks_t){total / 2, total / 2, are_swapped()};
    case L4RX_L4SX:
    case L4PX_L4QX:
        return none;
    default:
        return one;
    }
}

#endif

static page_t find_page(uint32_t offset)
{
    banks_t banks = find_banks((get(FLASH_KIB) & 0xFFFF) * KIB);
    bool is_in_second = banks.second != 0 && offset >= banks.second;
    if (is_in_second) offset -= banks.second;
    if (offset >= banks.size || offset % PAGE != 0) return (page_t){0, 0};
    uint32_t bank = is_in_second != banks.are_swapped ? CR_BANK_2 : 0;
    return (page_t){PAGE, bank | offset / PAGE << 3};
}

static uint32_t find_upper_bank(void) { return find_banks((get(FLASH_KIB) & 0xFFFF) * KIB).second; }

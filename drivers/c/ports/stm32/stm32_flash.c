/* Writes and erases the flash. The header for each kind of controller provides its registers, the
 * number of polls that outlasts an erase, and
 * - WRITE_US and ERASE_US, the data sheet's longest times for 256 bytes and for a page,
 * - find_page(), which describes the page that begins at an offset, if there is one,
 * - find_upper_bank(), which returns the offset of that bank, or 0 if the chip has only one. */
#include <string.h>

#include "stm32_chip.h"

enum { FLASH_MEMORY = 0x08000000, KIB = 1024 };

typedef struct {
    uint32_t size;      /* 0 if there is no such page */
    uint32_t selection; /* the bits of CR that name it for an erase */
} page_t;

#if defined(QUORING_STM32F1)
#include "stm32_flash_f1.h"
#elif defined(QUORING_STM32F4)
#include "stm32_flash_f4.h"
#elif defined(QUORING_STM32H7)
#include "stm32_flash_h7.h"
#else
#include "stm32_flash_g0_g4_l4.h"
#endif

/* The program's bits of CR. The HAL expects flash that it has unlocked to stay so. */
#ifdef QUORING_STM32H7
#define CR_KEPT (CR_LOCK | CR_ECC_INTERRUPTS)
#else
#define CR_KEPT CR_LOCK
#endif

static uint32_t first_page; /* its offset in the flash of the chip */
static uint32_t page_size;

/* The write or erase that is under way. */
static struct {
    uint32_t controller; /* 0 if there is none */
    uint32_t cache;
    uint32_t kept; /* from CR */
    uint32_t offset;
} operation;

/* Returns the offset in the chip for an offset of the node. */
static uint32_t in_chip(uint32_t offset)
{
    uint32_t page = first_page;
    for (; !HAS_EQUAL_PAGES && offset >= page_size; offset -= page_size) page += find_page(page).size;
    return page + offset;
}

static uint32_t address_of(uint32_t offset) { return FLASH_MEMORY + in_chip(offset); }

/* Returns the address of the registers for an offset in the chip. */
static uint32_t controller_of(uint32_t offset)
{
#ifdef QUORING_STM32H7
    return FLASH + 0x100 * (offset / BANK);
#else
    (void)offset;
    return FLASH;
#endif
}

static bool is_busy(uint32_t controller) { return get(controller + SR) & SR_BUSY; }

/* A stray write to the flash can leave the controller of a G0 busy until the next reset. */
NOT_INLINED static bool becomes_ready(uint32_t controller)
{
    uint32_t polls = LONGEST_WAIT;
    while (polls > 0 && is_busy(controller)) polls--;
    return polls > 0;
}

static bool begin(uint32_t controller, uint32_t control)
{
    if (!becomes_ready(controller)) return false;
    operation.controller = controller;
    operation.kept = get(controller + CR) & CR_KEPT;
    /* Keys for a controller that is unlocked would lock it until the next reset. */
    if (operation.kept & CR_LOCK) {
        put(controller + KEYR, 0x45670123);
        put(controller + KEYR, 0xCDEF89AB);
    }
    put(controller + CLEAR, SR_ERRORS); /* debuggers and boot loaders leave some */
    operation.cache = suspend_cache();
    put(controller + CR, control);
    barrier();
    return true;
}

/* Waits for the operation, if there is one, and returns its result. */
static int finish(void)
{
    uint32_t controller = operation.controller;
    if (!controller) return QUORING_OK;
    barrier();
    uint32_t errors = SR_ERRORS;
    if (becomes_ready(controller)) {
        errors &= get(controller + SR);
        put(controller + CLEAR, errors);
        put(controller + CR, CR_IDLE);
        put(controller + CR, CR_IDLE | operation.kept);
    }
    resume_cache(operation.cache);
    operation.controller = 0;
    return errors ? QUORING_E_FLASH : QUORING_OK;
}

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    (void)context;
    finish(); /* an erase that an earlier node has left */
    for (uint32_t at = 0, part; at < size; at += part) {
        part = page_size - ((offset + at) & (page_size - 1)); /* a power of two */
        if (part > size - at) part = (uint32_t)size - at;
        int result = quoring_stm32_read(address_of(offset + at), (uint8_t *)bytes + at, part);
        if (result != QUORING_OK) return result;
    }
    return QUORING_OK;
}

static void put_word(uint32_t address, const uint8_t *bytes)
{
#ifdef QUORING_STM32F1
    put_half(address, (uint16_t)(bytes[0] | bytes[1] << 8));
#else
    uint32_t word[WORD / 4];
    memcpy(word, bytes, WORD);
    for (uint32_t part = 0; part < WORD / 4; part++) {
        put(address + 4 * part, word[part]);
        barrier();
    }
#endif
}

static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    (void)context;
    finish();
    for (uint32_t at = 0; at < size; at += WORD) {
        if (!begin(controller_of(in_chip(offset + at)), CR_WRITE)) return QUORING_E_FLASH;
        put_word(address_of(offset + at), (const uint8_t *)bytes + at);
        int result = finish();
        if (result != QUORING_OK) return result;
    }
    return QUORING_OK;
}

/* The node keeps running meanwhile, unless its code is in the same bank. While the erase runs, this
 * reads only SR: a write to CR would stall the chip, and so can a read of FLASH_KIB, a word in
 * flash. */
static int erase_flash(void *context, uint32_t offset)
{
    (void)context;
    if (offset != operation.offset) finish();
    if (!operation.controller) {
        page_t page = find_page(in_chip(offset));
        uint32_t controller = controller_of(in_chip(offset));
        operation.offset = offset;
        if (!begin(controller, CR_ERASE | page.selection)) return QUORING_E_FLASH;
#ifdef QUORING_STM32F1
        put(controller + AR, address_of(offset));
#endif
        put(controller + CR, CR_ERASE | page.selection | CR_START);
        barrier();
    }
    return is_busy(operation.controller) ? QUORING_BUSY : finish();
}

int quoring_stm32_flash(quoring_flash_t *flash, uint32_t address, uint32_t size)
{
    uint32_t pages = 0;
    stop_faulty_prefetch();
    quoring_stm32_has_separate_bank = false;
    first_page = address - FLASH_MEMORY;
    page_size = size;
    for (uint32_t at = 0; at < size; pages++) {
        uint32_t found = find_page(first_page + at).size;
        if (found == 0 || found > size - at) return refuse(NO_WHOLE_PAGES, QUORING_E_PAGE);
        if (found < page_size) page_size = found;
#ifdef QUORING_STM32F4
        if (at == 0 || found > largest_sector) largest_sector = found;
#endif
        at += found;
    }
    if (!quoring_stm32_is_guarded()) return refuse(NO_NMI_HANDLER, QUORING_E_CALLBACK);
    flash->page_size = page_size;
    flash->word_size = WORD;
    flash->writes_in_order = true;
    flash->read = read_flash;
    flash->write = write_flash;
    flash->erase = erase_flash;
    return quoring_divide_pages(flash, pages);
}

/* Returns whether an address is in the main flash, which has at most 2 MiB on these chips. */
static bool is_in_flash(uint32_t address) { return address - FLASH_MEMORY < 2048 * KIB; }

/* Returns the highest address in flash that the port knows to be part of the program, or 0. Linkers
 * put constants after the code, so this exposes a `program_end` that covers only the code. */
static uint32_t last_known_address(void)
{
    static const uint8_t constant = 1;
    const uint32_t addresses[] = {get(SCB_VTOR), linked_at((uintptr_t)erase_flash), linked_at((uintptr_t)&constant)};
    uint32_t last = 0;
    for (size_t at = 0; at < sizeof addresses / sizeof *addresses; at++) {
        if (is_in_flash(addresses[at]) && addresses[at] > last) last = addresses[at];
    }
    return last;
}

/* Swapped banks change places in the address space, so addresses alone decide what stalls. */
int quoring_stm32_flash_in_separate_bank(quoring_flash_t *flash, uint32_t address, uint32_t size, uint32_t program_end)
{
    int result = quoring_stm32_flash(flash, address, size);
    uint32_t upper_bank = FLASH_MEMORY + find_upper_bank();
    if (upper_bank == FLASH_MEMORY) return refuse(ONE_BANK, QUORING_E_PAGE);
    if (result != QUORING_OK) return result;
    if (address < upper_bank) return refuse(LOG_IN_LOWER_BANK, QUORING_E_PAGE);
    if (!is_in_flash(program_end - 1) || program_end <= last_known_address()) return refuse(WRONG_PROGRAM_END, QUORING_E_ARGUMENT);
    if (program_end > upper_bank) return refuse(PROGRAM_IN_UPPER_BANK, QUORING_E_PAGE);
    quoring_stm32_has_separate_bank = true;
    return QUORING_OK;
}

const quoring_flash_timing_t *quoring_stm32_flash_timing(void)
{
    static quoring_flash_timing_t timing;
    if (page_size == 0) return NULL;
    timing = (quoring_flash_timing_t){WRITE_US, ERASE_US, quoring_stm32_has_separate_bank};
    return &timing;
}

const quoring_flash_timing_t *quoring_port_flash_timing(void) { return quoring_stm32_flash_timing(); }

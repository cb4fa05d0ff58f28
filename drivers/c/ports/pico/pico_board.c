/* Clock, chip id and flash. */
#include <string.h>

#include "hardware/flash.h"
#include "pico/flash.h"
#include "pico/rand.h"
#include "pico/time.h"
#include "pico/unique_id.h"

#include "../common/quoring_port.h"
#include "quoring_pico.h"

enum { LOCKOUT_MS = 100 }; /* for the other core to leave the flash */

typedef struct {
    uint32_t offset;
    uint8_t bytes[FLASH_PAGE_SIZE];
} block_t;

extern char __flash_binary_end;

static uint32_t first_sector;

static void program_block(void *context)
{
    const block_t *block = context;
    flash_range_program(block->offset, block->bytes, FLASH_PAGE_SIZE);
}

static void erase_sector(void *offset) { flash_range_erase(first_sector + *(uint32_t *)offset, FLASH_SECTOR_SIZE); }

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    (void)context;
#if PICO_RP2040
    const uint32_t window = XIP_BASE;
#else
    const uint32_t window = XIP_NOCACHE_NOALLOC_NOTRANSLATE_BASE; /* partitions shift the usual one */
#endif
    memcpy(bytes, (const void *)(window + first_sector + offset), size);
    return QUORING_OK;
}

/* The SDK programs only whole blocks. Bytes of 0xFF leave the flash as it is. */
static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    static block_t block;
    (void)context;
    for (size_t at = 0, part; at < size; at += part) {
        size_t skipped = (offset + at) % FLASH_PAGE_SIZE;
        part = MIN(size - at, FLASH_PAGE_SIZE - skipped);
        block.offset = first_sector + offset + at - skipped;
        memset(block.bytes, 0xFF, sizeof block.bytes);
        memcpy(block.bytes + skipped, (const uint8_t *)bytes + at, part);
        if (flash_safe_execute(program_block, &block, LOCKOUT_MS) != PICO_OK) return QUORING_E_FLASH;
    }
    return QUORING_OK;
}

static int erase_flash(void *context, uint32_t offset)
{
    (void)context;
    return flash_safe_execute(erase_sector, &offset, LOCKOUT_MS) == PICO_OK ? QUORING_OK : QUORING_E_FLASH;
}

static uint64_t now_us(void *context)
{
    (void)context;
    return time_us_64();
}

int quoring_pico_open(quoring_config_t *config, uint32_t offset, uint32_t size)
{
    static pico_unique_board_id_t chip_id;
    if (offset % FLASH_SECTOR_SIZE != 0 || size % FLASH_SECTOR_SIZE != 0) return QUORING_E_PAGE;
    if (offset < (uintptr_t)&__flash_binary_end - XIP_BASE) return QUORING_E_PAGE;
    if ((uint64_t)offset + size > PICO_FLASH_SIZE_BYTES) return QUORING_E_PAGE;
    first_sector = offset;
    pico_get_unique_board_id(&chip_id);
    config->chip_id = &chip_id;
    config->chip_id_size = sizeof chip_id;
    config->random = get_rand_64();
    config->now_us = now_us;
    config->flash.page_size = FLASH_SECTOR_SIZE;
    config->flash.word_size = 4;
    config->flash.read = read_flash;
    config->flash.write = write_flash;
    config->flash.erase = erase_flash;
    return quoring_divide_pages(&config->flash, size / FLASH_SECTOR_SIZE);
}

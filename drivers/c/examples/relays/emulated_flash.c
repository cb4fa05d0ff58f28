/* Emulated flash that is as strict as a real part: a word is written once between two erases,
 * nothing is read or written during an erase, and a power cut leaves the page half erased. */
#include "emulated_flash.h"

#include <string.h>

enum { WORD = BOARD_FLASH_WORD, PAGE = BOARD_FLASH_PAGE, ERASE_US = 25000 };

emulated_flash_t *emulated_flash;

static struct {
    bool is_running;
    uint32_t offset;
    uint64_t end_us;
} erase;

static bool refuse(const char *reason)
{
    board_log(reason);
    return false;
}

static bool may_access(uint32_t offset, size_t size, uint32_t unit)
{
    if (board_flash_is_erasing()) return refuse("flash: used during an erase");
    if (offset % unit != 0 || size % unit != 0) return refuse("flash: not aligned");
    if (offset > EMULATED_FLASH_BYTES || size > EMULATED_FLASH_BYTES - offset) {
        return refuse("flash: out of range");
    }
    return true;
}

bool board_flash_read(uint32_t offset, void *bytes, size_t size)
{
    if (!may_access(offset, size, 4)) return false;
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)bytes)[i] = (uint8_t)~emulated_flash->inverted[offset + i];
    }
    return true;
}

bool board_flash_write(uint32_t offset, const void *bytes, size_t size)
{
    if (!may_access(offset, size, WORD)) return false;
    /* Volatile, so that a power cut finds the words written in order. */
    volatile emulated_flash_t *flash = emulated_flash;
    for (const uint8_t *word = bytes; size > 0; word += WORD, offset += WORD, size -= WORD) {
        if (flash->is_written[offset / WORD]) return refuse("flash: a word is written twice");
        for (int i = 0; i < WORD; i++) flash->inverted[offset + i] = (uint8_t)~word[i];
        flash->is_written[offset / WORD] = true;
    }
    return true;
}

bool board_flash_begin_erase(uint32_t offset)
{
    if (!may_access(offset, PAGE, PAGE)) return false;
    memset(&emulated_flash->is_written[offset / WORD], true, PAGE / WORD);
    for (uint32_t i = 0; i < PAGE; i++) emulated_flash->inverted[offset + i] &= 0x55;
    erase.is_running = true;
    erase.offset = offset;
    erase.end_us = board_now_us() + ERASE_US;
    return true;
}

bool board_flash_is_erasing(void)
{
    if (erase.is_running && board_now_us() >= erase.end_us) {
        memset(&emulated_flash->inverted[erase.offset], 0, PAGE);
        memset(&emulated_flash->is_written[erase.offset / WORD], false, PAGE / WORD);
        erase.is_running = false;
    }
    return erase.is_running;
}

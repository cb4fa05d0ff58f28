/* The flash or FRAM of a board. Its power may fail within a write or an erase. */
#include "rig.h"

enum { WITNESS_PAGES = 2 };

static uint8_t blank_byte(const board_t *board)
{
    return board->config.flash.overwrites || board->config.flash.erases_to_zero ? 0 : 0xFF;
}

/* Gives some bits of a byte their new value. */
static void tear(board_t *board, size_t offset, uint8_t value)
{
    uint8_t *byte = &board->flash.bytes[offset];
    *byte ^= (uint8_t)((*byte ^ value) & qrig_random(board->rig, 256));
}

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    board_t *board = context;
    memcpy(bytes, board->flash.bytes + offset, size);
    return board->is_dying ? QUORING_E_FLASH : QUORING_OK;
}

static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    board_t *board = context;
    if (board->is_dying) return QUORING_E_FLASH;
    if (!size || !board->writes_to_cut || --board->writes_to_cut) {
        memcpy(board->flash.bytes + offset, bytes, size);
        return QUORING_OK;
    }
    size_t word = board->config.flash.word_size;
    size_t written = qrig_random(board->rig, size / word) * word;
    memcpy(board->flash.bytes + offset, bytes, written);
    for (size_t at = written; at < written + word; at++) tear(board, offset + at, ((const uint8_t *)bytes)[at]);
    board->is_dying = true;
    return QUORING_E_FLASH;
}

static int erase_flash(void *context, uint32_t offset)
{
    board_t *board = context;
    uint32_t page = board->config.flash.page_size;
    if (board->is_dying) return QUORING_E_FLASH;
    if (board->cuts_next_erase) {
        for (uint32_t at = 0; at < page; at++) tear(board, offset + at, blank_byte(board));
        board->is_dying = true;
        return QUORING_E_FLASH;
    }
    memset(board->flash.bytes + offset, blank_byte(board), page);
    /* The time is odd, because a node takes exactly 1 or 2 ms for a tick that has stood still. */
    board->erase_end = qrig_board_time(board) + (board->rig->config.erase_us | 1);
    return QUORING_OK;
}

void qrig_connect_flash(board_t *board)
{
    quoring_flash_t *flash = &board->config.flash;
    size_t size = flash->page_size * (size_t)later(flash->log_pages + 2u * flash->snapshot_pages, WITNESS_PAGES);
    if (size > board->flash.size) {
        board->flash.bytes = qrig_resize(board->flash.bytes, size);
        memset(board->flash.bytes + board->flash.size, blank_byte(board), size - board->flash.size);
        board->flash.size = size;
    }
    flash->context = board;
    flash->read = read_flash;
    flash->write = write_flash;
    flash->erase = flash->overwrites ? NULL : erase_flash;
    flash->sync = NULL;
}

/* The old firmware reads its flash before `boot`, and beyond the pages that it gives the node. The
 * simulator's API offers neither, so this file accesses its flash chip directly. */
#include "old.h"
#include "rig.h"

static const quoring_flash_t FORM = {.page_size = 2048, .word_size = 8, .log_pages = 8, .snapshot_pages = 1};

static qrig_chip_t whole_chip(board_t *board)
{
    qrig_chip_t chip = board->chip;
    chip.form = &FORM;
    return chip;
}

static int read_flash(void *board, uint32_t offset, void *bytes, size_t size)
{
    qrig_chip_t chip = whole_chip(board);
    return qrig_read_chip(&chip, offset, bytes, size);
}

static int write_flash(void *board, uint32_t offset, const void *bytes, size_t size)
{
    qrig_chip_t chip = whole_chip(board);
    return qrig_write_chip(&chip, offset, bytes, size);
}

static int erase_flash(void *board, uint32_t offset)
{
    qrig_chip_t chip = whole_chip(board);
    return qrig_erase_chip(&chip, offset);
}

quoring_flash_t whole_flash(void)
{
    board_t *board = qrig_entered();
    board->config.flash = FORM;
    qrig_connect_flash(board);
    quoring_flash_t flash = board->config.flash;
    flash.read = read_flash;
    flash.write = write_flash;
    flash.erase = erase_flash;
    return flash;
}

uint8_t pressed_buttons(void) { return qrig_entered()->buttons; }

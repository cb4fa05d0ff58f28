/* Connects a board to its flash chip, whose erases take time. */
#include "rig.h"

static int read_flash(void *board, uint32_t offset, void *bytes, size_t size)
{
    return qrig_read_chip(&((board_t *)board)->chip, offset, bytes, size);
}

static bool is_cut_due(board_t *board) { return board->changes_to_cut && !--board->changes_to_cut; }

static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    board_t *board = context;
    if (is_cut_due(board)) board->chip.writes_to_cut = 1;
    return qrig_write_chip(&board->chip, offset, bytes, size);
}

static int erase_flash(void *context, uint32_t offset)
{
    board_t *board = context;
    if (is_cut_due(board) || board->cuts_next_erase) qrig_tear_page(&board->chip, offset);
    int result = qrig_erase_chip(&board->chip, offset);
    /* The time is odd, because a node takes exactly 1 or 2 ms for a tick that has stood still. */
    if (result == QUORING_OK) board->busy_end = qrig_board_time(board) + (board->rig->config.erase_us | 1);
    return result;
}

void qrig_connect_flash(board_t *board)
{
    quoring_flash_t *flash = &board->config.flash;
    qrig_chip_t *chip = &board->chip;
    size_t size = qrig_chip_size(flash);
    board->chip_form = *flash;
    chip->form = &board->chip_form;
    if (size > board->chip_size) {
        chip->bytes = qrig_resize(chip->bytes, size);
        chip->is_written = qrig_resize(chip->is_written, size);
        qrig_blank_chip(chip, board->chip_size, size - board->chip_size);
        board->chip_size = size;
    }
    flash->context = board;
    flash->read = read_flash;
    flash->write = write_flash;
    flash->erase = flash->overwrites ? NULL : erase_flash;
    flash->sync = NULL;
}

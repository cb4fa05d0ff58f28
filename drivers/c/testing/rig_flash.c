/* Connects a board to its flash chip, whose erases and writes take time. */
#include "rig.h"

/* A board that asks so often within one turn waits for its erase in a loop. */
enum { POLLS_OF_A_LOOP = 100 };

static int end_erase(board_t *board)
{
    board->erase_end = 0;
    return qrig_erase_chip(&board->chip, board->erase_offset);
}

void qrig_await_erase(board_t *board)
{
    if (!board->erase_end) return;
    board->busy_end = later(board->busy_end, board->erase_end);
    end_erase(board);
}

void qrig_abort_erase(board_t *board)
{
    if (board->erase_end > qrig_board_time(board)) qrig_tear_page(&board->chip, board->erase_offset);
    else if (board->erase_end) end_erase(board);
    board->erase_end = 0;
}

static void begin_access(board_t *board)
{
    if (!board->erase_end) return;
    if (board->erase_end <= qrig_board_time(board)) end_erase(board);
    else if (!board->chip.misuse) board->chip.misuse = "an access during an erase";
}

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    board_t *board = context;
    begin_access(board);
    return qrig_read_chip(&board->chip, offset, bytes, size);
}

static bool is_cut_due(board_t *board) { return board->changes_to_cut && !--board->changes_to_cut; }

static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    board_t *board = context;
    begin_access(board);
    if (is_cut_due(board)) board->chip.writes_to_cut = 1;
    int result = qrig_write_chip(&board->chip, offset, bytes, size);
    if (result == QUORING_OK) qrig_block(board, size / board->chip_form.word_size * board->rig->config.word_write_us);
    return result;
}

static int poll_erase(board_t *board)
{
    if (qrig_board_time(board) >= board->erase_end) return end_erase(board);
    if (++board->erase_polls >= POLLS_OF_A_LOOP) board->busy_end = board->erase_end;
    return QUORING_BUSY;
}

static int erase_flash(void *context, uint32_t offset)
{
    board_t *board = context;
    const quoring_rig_config_t *test = &board->rig->config;
    if (board->erase_end && offset == board->erase_offset) return poll_erase(board);
    begin_access(board);
    if (is_cut_due(board) || board->cuts_next_erase) qrig_tear_page(&board->chip, offset);
    /* The time is odd, because a node treats exactly 1 or 2 ms as a stalled tick. */
    uint64_t us = test->erase_us | 1;
    if (test->erases_in_background && !board->chip.has_failed && !board->chip.misuse) {
        board->erase_end = qrig_board_time(board) + us;
        board->erase_offset = offset;
        board->erase_polls = 0;
        return QUORING_BUSY;
    }
    int result = qrig_erase_chip(&board->chip, offset);
    if (result == QUORING_OK) qrig_stall(board, us);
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

/* Boards that leave the machine or come into it, and what becomes of their logs. */
#include "rig.h"

/* A rescue raises the term by more than this, and nothing else does. */
enum { TERMS_OF_A_RESCUE = 1000000 };

/* The bytes of the flash follow, and then whether each of them is written. */
struct quoring_rig_spare {
    uint32_t chip_id;
    log_notes_t log;
    size_t size;
    uint8_t bytes[];
};

void qrig_examine_log(board_t *board)
{
    log_notes_t *log = &board->log;
    quoring_status_t status = qrig_status(board);
    bool is_rescued = log->may_be_rescued && status.term > log->before_restart.term + TERMS_OF_A_RESCUE;
    if (is_rescued) qrig_forget_history(board->rig, log->is_foreign ? 0 : log->before_restart.committed);
    if (is_rescued || status.last == 0) log->is_foreign = false;
    log->may_be_rescued = false;
}

static void make_blank(board_t *board)
{
    qrig_power_off(board);
    board->chip_size = 0;
    board->is_replaced = true;
    board->buttons = 0;
    board->log = (log_notes_t){0};
    board->chip_id = qrig_random(board->rig, UINT32_MAX);
}

void quoring_rig_replace(quoring_rig_t *rig, uint8_t id)
{
    board_t *board = qrig_board_with(rig, id);
    if (!board) return;
    make_blank(board);
    qrig_power_on(board);
}

quoring_rig_spare_t *quoring_rig_take_out(quoring_rig_t *rig, uint8_t id)
{
    board_t *board = qrig_board_with(rig, id);
    if (!board) return NULL;
    qrig_abort_erase(board);
    size_t size = board->chip_size;
    quoring_rig_spare_t *spare = qrig_resize(NULL, sizeof *spare + size + size * sizeof(bool));
    spare->chip_id = board->chip_id;
    spare->log = board->log;
    if (!board->log.is_foreign) spare->log.lineage = rig->lineage;
    spare->size = size;
    if (size) memcpy(spare->bytes, board->chip.bytes, size);
    if (size) memcpy(spare->bytes + size, board->chip.is_written, size * sizeof(bool));
    make_blank(board);
    return spare;
}

void quoring_rig_put_in(quoring_rig_t *rig, uint8_t id, quoring_rig_spare_t *spare)
{
    board_t *board = qrig_board_with(rig, id);
    if (!spare) qrig_fail(rig, "quoring_rig_put_in() needs the result of quoring_rig_take_out().");
    if (board && spare) {
        qrig_chip_t *chip = &board->chip;
        size_t size = spare->size;
        make_blank(board);
        chip->bytes = memcpy(qrig_resize(chip->bytes, size), spare->bytes, size);
        chip->is_written = memcpy(qrig_resize(chip->is_written, size * sizeof(bool)), spare->bytes + size, size * sizeof(bool));
        board->chip_size = size;
        board->chip_id = spare->chip_id;
        board->log = spare->log;
        board->log.is_foreign = spare->log.lineage.cluster != rig->lineage.cluster || spare->log.lineage.rescues != rig->lineage.rescues;
        qrig_power_on(board);
    }
    free(spare);
}

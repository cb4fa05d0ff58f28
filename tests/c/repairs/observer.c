/* Detects commissions, erases and rescues from outside of the controller, in the same way for both
 * languages: from a board's flash accesses, its reset and its node's diagnosis. */
#include "repairs.h"

#include "quoring_diagnosis.h"

/* What a board has done since its start. */
static struct {
    uint8_t last_buttons; /* that were down */
    bool has_changed_id;  /* in this cycle */
    bool is_founding;
    bool is_flash_jammed;
} seen[MAX_BOARDS];

static controller_calls_t controller;
static quoring_flash_t chip;

/* ---- The flash ------------------------------------------------------------------------------- */

static void note_change(const board_t *board, uint32_t offset)
{
    bool is_id_page = offset >= qrig_chip_size(&board->chip_form) - board->chip_form.page_size;
    if (is_id_page && !board->chip.has_failed) seen[board->id].has_changed_id = true;
}

static int write_flash(void *board, uint32_t offset, const void *bytes, size_t size)
{
    note_change(board, offset);
    return chip.write(board, offset, bytes, size);
}

static int stay_busy(void)
{
    quoring_rig_spend(MS);
    quoring_rig_now_us(); /* the simulator detects an endless wait from clock reads */
    return QUORING_BUSY;
}

static int erase_flash(void *board, uint32_t offset)
{
    if (seen[qrig_entered()->id].is_flash_jammed) return stay_busy();
    note_change(board, offset);
    return chip.erase(board, offset);
}

void jam_flash(uint8_t id) { seen[id].is_flash_jammed = true; }

static void configured(void *context, uint8_t id, quoring_config_t *config)
{
    (void)context;
    memset(&seen[id], 0, sizeof seen[id]);
    chip = config->flash;
    config->flash.write = write_flash;
    config->flash.erase = erase_flash;
}

/* ---- Repairs --------------------------------------------------------------------------------- */

/* A reset follows each repair. The flash shows which one it was, because only an erase changes the
 * id, and does so last. If the power has failed before that, the last button tells. */
static void note_reset(board_t *board)
{
    bool has_changed_id = seen[board->id].has_changed_id, is_cut = board->chip.has_failed;
    if (has_changed_id || (is_cut && seen[board->id].last_buttons == QUORING_ERASE)) note_erase(board, has_changed_id);
    else note_rescue(board, !is_cut);
}

/* Returns whether board 0 is commissioned, but has not stored that. It then still recovers, but
 * waits neither for a response nor for the commission. */
static bool is_founding(board_t *board)
{
    quoring_diagnosis_t diagnosis = {0};
    if (board->id != 0 || !board->node || !qrig_status(board).is_recovering) return false;
    quoring_diagnose(board->node, &diagnosis);
    return diagnosis.present.cause == QUORING_CAUSE_NEW_CLUSTER;
}

static void run_cycle(board_t *board)
{
    bool was_founding = seen[board->id].is_founding;
    if (board->buttons) seen[board->id].last_buttons = board->buttons;
    seen[board->id].has_changed_id = false;
    controller.run_cycle(board);
    seen[board->id].is_founding = is_founding(board);
    if (seen[board->id].is_founding && !was_founding) note_commission(board);
}

void observe_repairs(void)
{
    static controller_calls_t observed;
    observed = controller = *rig->controller;
    observed.run_cycle = run_cycle;
    rig->controller = &observed;
    rig->on_reset = note_reset;
    rig->config.configured = configured;
}

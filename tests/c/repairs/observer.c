/* Detects commissions, erases and rescues from outside of the controller, in the same way for both
 * languages: from a board's flash accesses, its reset and its node's status. */
#include "repairs.h"

/* What a board has done since its start. */
static struct {
    uint8_t last_buttons; /* that were down */
    bool has_changed_id;  /* in this cycle */
    bool is_flash_jammed;
} seen[MAX_BOARDS];

static controller_calls_t controller;
static quoring_flash_t chip;

/* ---- The flash ------------------------------------------------------------------------------- */

static void note_change(const board_t *board, uint32_t offset)
{
    bool is_id_page = !equipment.has_witness && offset >= qrig_chip_size(&board->chip_form) - board->chip_form.page_size;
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
 * id, and does so last. If the power has failed before that, the last button tells. So it does
 * with a witness, where no page has the id. */
static void note_reset(board_t *board)
{
    bool is_cut = board->chip.has_failed, wants_erase = seen[board->id].last_buttons == QUORING_ERASE;
    bool is_erased = equipment.has_witness ? wants_erase && !is_cut : seen[board->id].has_changed_id;
    if (is_erased || (is_cut && wants_erase)) note_erase(board, is_erased);
    else note_rescue(board, !is_cut);
}

/* Returns whether a node counts as a voter without any entry, as only those of a new cluster do. */
static bool is_founder(const board_t *board) { return board->node && runs_node(board) && !board->status.is_recovering && !board->status.last; }

/* The other nodes follow the one that is commissioned, once it has stored that. */
static bool is_first_founder(const board_t *board)
{
    EACH_BOARD(other, rig) {
        if (is_founder(other) != (other == board)) return false;
    }
    return true;
}

static void run_cycle(board_t *board)
{
    bool was_recovering = board->status.is_recovering;
    if (board->buttons) seen[board->id].last_buttons = board->buttons;
    seen[board->id].has_changed_id = false;
    controller.run_cycle(board);
    if (was_recovering && is_first_founder(board)) note_commission(board);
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

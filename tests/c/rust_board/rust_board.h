/* Lets each board of the C simulator run the same product on the C or the Rust controller.
 *
 * The product has a state of RUST_STATE_BYTES in one piece, commands of RUST_COMMAND_BYTES without
 * a response, one command slot, at most one input, one output, the pin and the service. It calls
 * `either_...` in place of `quoring_controller_...`. Both languages get the timeouts of its
 * configuration. Link with `--wrap` for each `__wrap_...` in rust_board.c. */
#ifndef RUST_BOARD_H
#define RUST_BOARD_H

#include "quoring_controller.h"
#include "rig.h"

enum { RUST_STATE_BYTES = 64, RUST_COMMAND_BYTES = 2 };

typedef struct {
    /* It is asked at each start of a board. */
    bool (*is_rust)(const board_t *board);

    /* The Rust controller calls no function that the linker can wrap, so these report its repairs.
     * `is_done` is false if the power has failed first. */
    void (*note_commission)(board_t *board);
    void (*note_erase)(board_t *board, bool is_done);
    void (*note_rescue)(board_t *board, bool is_done);
} rust_hooks_t;

/* Call it after quoring_rig_new_controllers(). `hooks` must last. */
void allow_rust_boards(quoring_rig_t *rig, const rust_hooks_t *hooks);

bool runs_rust(const board_t *board);

bool either_drives(void);
void either_drive_pin(uint64_t until_us);
bool either_submit(quoring_command_t *command, const void *bytes, size_t size);
/* Asks a leader for a handover, between two runs. Returns whether it has taken the request. */
bool either_hand_over(quoring_rig_t *rig, uint8_t id);

#endif

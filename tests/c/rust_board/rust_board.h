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

/* Call it after quoring_rig_new_controllers(). `is_rust` is asked at each start of a board. */
void allow_rust_boards(quoring_rig_t *rig, bool (*is_rust)(const board_t *board));

bool runs_rust(const board_t *board);

bool either_drives(void);
void either_drive_pin(uint64_t until_us);
bool either_submit(quoring_command_t *command, const void *bytes, size_t size);
/* Asks a leader for a handover, between two runs. Returns whether it has taken the request. */
bool either_hand_over(quoring_rig_t *rig, uint8_t id);

#endif

/* Lets each board of the C simulator run the same product on the C or the Rust controller.
 *
 * The product has a state of up to RUST_STATE_BYTES in one piece, commands of one size without a
 * response, one command slot, the pin and the service. It has at most one input, one output, and one
 * command input without a tag. It calls `either_...` in place of `quoring_controller_...`. Both
 * languages get the timeouts, the key, the buses and the witness of its configuration. Link with
 * `--wrap` for each `__wrap_...` in rust_board.c. */
#ifndef RUST_BOARD_H
#define RUST_BOARD_H

#include "quoring_controller.h"
#include "quoring_test.h"

enum { RUST_STATE_BYTES = 64, RUST_COMMAND_BYTES = 8 };

/* Call it after quoring_rig_new_controllers(). `is_rust` is asked at each start of a board. */
void allow_rust_boards(quoring_rig_t *rig, bool (*is_rust)(uint8_t id), uint8_t command_size);

bool runs_rust(uint8_t id);

bool either_drives(void);
void either_unfit(void);
void either_drive_pin(uint64_t until_us);
bool either_submit(quoring_command_t *command, const void *bytes, size_t size);

#endif

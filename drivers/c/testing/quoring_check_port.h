/* Checks the callbacks of a port on the board. Compile check_port.c with your firmware. It needs no
 * allocator and no printf. The manual is drivers/guide/c-testing.md. */
#ifndef QUORING_CHECK_PORT_H
#define QUORING_CHECK_PORT_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Checks clock, flash and `link.receive` against the rules of quoring.h, while no node runs.
 * `shortest_erase_us` is half of the usual time in the data sheet; 0 for FRAM, files and emulators.
 *
 * It erases each page up to three times, and leaves the flash blank. If the flash holds anything,
 * such as a log, it changes nothing and returns QUORING_E_NOT_BLANK.
 *
 * Returns QUORING_OK or an error. `text` gets a sentence with the cause, cut to `size` bytes; 256
 * are enough. A fault of the processor in `read` or `write` points to an unaligned `bytes`. */
int quoring_check_port(const quoring_config_t *config, uint32_t shortest_erase_us, char *text,
                       size_t size);

/* Does the same, but first destroys whatever the flash holds. Never leave it in a product. */
int quoring_erase_and_check_port(const quoring_config_t *config, uint32_t shortest_erase_us,
                                 char *text, size_t size);

#ifdef __cplusplus
}
#endif
#endif

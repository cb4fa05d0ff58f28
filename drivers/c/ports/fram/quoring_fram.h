/* The log on a whole chip of SPI FRAM or MRAM, such as the families MB85RS, FM25, CY15B and MR25H.
 * EEPROM, ReRAM and nvSRAM have the same commands, but do not store a byte at once: they lose
 * commands with this port. */
#ifndef QUORING_FRAM_H
#define QUORING_FRAM_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
    void *context;
    uint32_t size; /* of the chip, in bytes and not in bits */
    /* Selects the chip and sends `head`. Then it sends `size` bytes of `out`, or receives them into
     * `in`: the other one is NULL, and both are if `size` is 0. At last it deselects the chip.
     * Returns 0; any other number is an error, so the code of a HAL will do. */
    int (*transfer)(void *context, const uint8_t *head, size_t head_size, const void *out, void *in,
                    size_t size);
    uint32_t first_address; /* the port sets it */
} quoring_fram_t;

/* Checks the chip, and fills in `flash`. Set its `page_size`, `log_pages` and `snapshot_pages`
 * first; the port takes one more page for its checks. Call it at each start, when the chip's time
 * for powering up has passed. It keeps the log. `fram` must live as long as the node.
 *
 * Returns NULL, or a sentence about what is wrong. */
const char *quoring_fram_open(quoring_fram_t *fram, quoring_flash_t *flash);

#ifdef __cplusplus
}
#endif
#endif

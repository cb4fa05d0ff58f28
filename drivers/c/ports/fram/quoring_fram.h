/* Stores the log on a whole SPI FRAM or MRAM chip, such as the MB85RS, FM25, CY15B and MR25H.
 * EEPROM, ReRAM and nvSRAM use the same SPI opcodes, but do not store a byte immediately: they lose
 * commands with this port. */
#ifndef QUORING_FRAM_H
#define QUORING_FRAM_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
    void *context;
    uint32_t size; /* of the chip, in bytes, not bits */
    /* Selects the chip and sends `head`. Then it sends `size` bytes of `out`, or receives them into
     * `in`: the other one is NULL, and both are if `size` is 0. Finally it deselects the chip.
     * Returns 0; any other number is an error, so you can return a HAL status. */
    int (*transfer)(void *context, const uint8_t *head, size_t head_size, const void *out, void *in,
                    size_t size);
    uint32_t first_address; /* the port sets it */
} quoring_fram_t;

/* Checks the chip, and fills in `flash`. Set its `page_size`, `log_pages` and `snapshot_pages`
 * first; the port uses one more page for its checks. Call it at each start, after the chip's
 * power-up time. It preserves the log. `fram` must live as long as the node.
 *
 * Returns NULL, or an error message. */
const char *quoring_fram_open(quoring_fram_t *fram, quoring_flash_t *flash);

#ifdef __cplusplus
}
#endif
#endif

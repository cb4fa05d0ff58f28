/* Tests a port's callbacks on the target board. Compile check_port.c and check_pair.c with your
 * firmware. They need no allocator and no printf. See the guide's other-c-ports.md. */
#ifndef QUORING_CHECK_PORT_H
#define QUORING_CHECK_PORT_H

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Checks clock, flash and `link.receive` against the rules of quoring.h, while no node runs.
 * `shortest_erase_us` is half the data sheet's typical time; 0 for FRAM, files and emulators.
 *
 * It erases each page up to three times, and leaves the flash blank. If the flash contains
 * anything, such as a log, it changes nothing and returns QUORING_E_NOT_BLANK.
 *
 * Returns QUORING_OK or an error. `text` receives the cause, truncated to `size` bytes; 256 are
 * enough. A processor fault in `read` or `write` points to an unaligned `bytes`.
 *
 * It cannot know whether the pages overlap your program. It sends nothing and causes no ECC fault,
 * and it detects a passed-through HAL status only if a callback really fails. */
int quoring_check_port(const quoring_config_t *config, uint32_t shortest_erase_us, char *text,
                       size_t size);

/* Like quoring_check_port(), but first erases whatever the flash contains. Never leave it in a
 * product. */
int quoring_erase_and_check_port(const quoring_config_t *config, uint32_t shortest_erase_us,
                                 char *text, size_t size);

/* ---- Two boards on a CAN bus ----------------------------------------------------------------- */

/* Zero-initialize it. */
typedef struct {
    const quoring_config_t *config; /* with the `id` 0 or 1, clock, flash and `lease_drift_ppm` */
    const quoring_can_t *can;       /* with its callbacks */

    /* Leave these NULL if the output is not a pin. The check switches it on for half a second, so
     * disconnect the load. Without `set_interrupts`, interrupts stay enabled meanwhile, as the
     * Zephyr and ESP-IDF ports require. */
    void (*drive_until)(uint64_t end_us);
    bool (*is_output_on)(void); /* reads the pin */
    void (*set_interrupts)(bool are_on);

    /* Set it if an erase stalls the chip, and the election timeout allows for that. */
    bool may_lose_frames_in_erase;
} quoring_pair_t;

/* Checks that frames keep their order, that 16 can be queued for the node, that none is lost during
 * an erase, that the two clocks differ by no more than you have declared, and that the timer ends
 * the output. Call it on both boards within a minute, with the watchdog off and no node on the bus.
 * It takes half a minute, and erases the first page, which must be blank. It measures drift only at
 * the current temperature, so keep a margin.
 *
 * Returns QUORING_OK or an error. `text` receives the cause or the measurements, truncated to
 * `size` bytes; 256 are enough. */
int quoring_check_pair(const quoring_pair_t *pair, char *text, size_t size);

#ifdef __cplusplus
}
#endif
#endif

/* Internals shared by several ports. Programs do not include it. */
#ifndef QUORING_PORT_H
#define QUORING_PORT_H

#include "quoring_can.h"

/* No port sleeps longer, so a short counter is read several times before it wraps. */
#define QUORING_LONGEST_SLEEP_US 1000000u

/* No port keeps an output on for longer without another call. */
#define QUORING_LONGEST_DRIVE_US 60000000u

/* A weak function may be overridden. If it is not defined, its address is NULL. */
#define QUORING_WEAK __attribute__((weak))

/* A port defines this if its CAN driver needs polling to call the listener or to restart. The
 * controller's maintenance part calls it while no node runs. */
void quoring_port_tend_bus(void);

/* A program or custom port may define this: see "Margins" in quoring_controller.h. */
uint32_t quoring_port_margin_us(void);

/* A port defines this if it subtracts a margin from the end of each pin and frame, apart from a
 * latency of a few milliseconds. */
uint32_t quoring_port_own_margin_us(void);

/* quoring_controller.h describes these three. */
const volatile uint32_t *quoring_port_withdrawals(int (*send_until)(const quoring_can_frame_t *, uint8_t, uint64_t));
const quoring_flash_timing_t *quoring_port_flash_timing(void);
int quoring_port_command_filter(uint8_t bus, uint32_t id, uint32_t mask, uint8_t flags, void (*on_overrun)(void));

/* Returns the time from `now_us` to `end_us`, clamped to between 0 and `longest_us`. */
static inline uint32_t quoring_time_left(uint64_t now_us, uint64_t end_us, uint32_t longest_us)
{
    if (end_us <= now_us) return 0;
    return end_us - now_us < longest_us ? (uint32_t)(end_us - now_us) : longest_us;
}

/* Divides pages between the log and the two snapshots. The snapshots keep the size that the program
 * has set, or get one page each. A witness needs only two pages, and a port cannot tell it from a
 * node. So the check for five pages is left to the node's start. */
static inline int quoring_divide_pages(quoring_flash_t *flash, uint32_t pages)
{
    if (pages < 2 || pages > UINT16_MAX) return QUORING_E_LOG_SPACE;
    if (pages < 5 || flash->snapshot_pages == 0) flash->snapshot_pages = pages > 2;
    uint32_t taken = 2u * flash->snapshot_pages;
    if (pages <= taken) return QUORING_E_LOG_SPACE;
    flash->log_pages = (uint16_t)(pages - taken);
    return QUORING_OK;
}

/* Returns whether a frame with this identifier and these flags belongs to the cluster. */
static inline bool quoring_is_own_frame(const quoring_can_t *can, uint32_t id, uint8_t flags)
{
    bool has_same_format = ((flags ^ can->flags) & QUORING_CAN_EXTENDED) == 0;
    return has_same_format && (id & QUORING_CAN_MASK) == can->first_id;
}

/* Returns when to withdraw a frame that must not arrive after `end_us`. A controller finishes a
 * frame that it has started, and the port may act up to `latency_us` late. */
static inline uint64_t quoring_withdrawal_time(const quoring_can_t *can, uint64_t end_us, uint32_t latency_us)
{
    uint32_t longest_frame_bits = can->flags & QUORING_CAN_FD ? 750 : 160;
    uint32_t margin_us = longest_frame_bits * 1000000 / can->bit_rate + latency_us;
    return end_us > margin_us ? end_us - margin_us : 0;
}

#endif

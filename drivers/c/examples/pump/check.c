/* A firmware for the first two boards, with the ids 0 and 1. It checks them, and stops with the
 * result in `board_error` and `check_text`. It needs blank flash, and switches PA1 on. */
#include "boards/board.h"
#include "pump.h"
#include "quoring_check_port.h"

enum { SHORTEST_ERASE_US = 10 * MS };

char check_text[256];

static void set_interrupts(bool are_on)
{
    if (are_on) __asm__ volatile("cpsie i" ::: "memory");
    else __asm__ volatile("cpsid i" ::: "memory");
}

int main(void)
{
    quoring_config_t config = {.size = sizeof config, .id = board_start(), .lease_drift_ppm = DRIFT_PPM};
    quoring_can_t can = {.first_id = FIRST_ID, .bit_rate = BIT_RATE};
    board_check(quoring_stm32_clock(&config, BOARD_HZ));
    board_check(quoring_stm32_flash(&config.flash, BOARD_LOG, BOARD_LOG_SIZE));
    board_check(quoring_stm32_can(&can, BOARD_HZ, NULL));
    board_check(quoring_check_port(&config, SHORTEST_ERASE_US, check_text, sizeof check_text));

    /* An erase stalls these chips for 40 ms at most, which the default timeout allows for. */
    const quoring_pair_t pair = {&config, &can, quoring_stm32_drive_until, board_is_output_on, set_interrupts,
                                 .may_lose_frames_in_erase = true};
    board_stop(quoring_check_pair(&pair, check_text, sizeof check_text));
}

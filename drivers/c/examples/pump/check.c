/* Self-test firmware for the first two boards, with ids 0 and 1. It checks them, prints the result,
 * and stops with it in `board_error` and `check_text`. It needs blank flash, and switches PA1
 * on. */
#include <string.h>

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

static int open_port(quoring_config_t *config, quoring_can_t *can)
{
    int result = quoring_stm32_clock(config, BOARD_HZ);
    if (result == QUORING_OK) result = board_open_flash(&config->flash);
    if (result == QUORING_OK) result = quoring_stm32_can(can, BOARD_HZ, NULL);
    if (result == QUORING_OK) return result;
    const char *refusal = quoring_stm32_refusal();
    strncpy(check_text, refusal ? refusal : quoring_text(result), sizeof check_text - 1);
    return result;
}

int main(void)
{
    quoring_config_t config = {.size = sizeof config, .id = board_start(), .lease_drift_ppm = DRIFT_PPM};
    quoring_can_t can = {.first_id = FIRST_ID, .bit_rate = BIT_RATE};
    /* An erase stalls these chips for 40 ms at most, which the default timeout allows for. */
    const quoring_pair_t pair = {&config, &can, quoring_stm32_drive_until, board_is_output_on, set_interrupts,
                                 .may_lose_frames_in_erase = true};
    board_print("Checking board ");
    board_print((char[]){(char)('0' + config.id), '\r', '\n', 0});

    int result = open_port(&config, &can);
    if (result == QUORING_OK) result = quoring_check_port(&config, SHORTEST_ERASE_US, check_text, sizeof check_text);
    if (result == QUORING_OK) result = quoring_check_pair(&pair, check_text, sizeof check_text);

    const char *finding = quoring_stm32_refusal(); /* a warning, or a handler without its call */
    if (finding && strcmp(finding, check_text) != 0) {
        board_print(finding);
        board_print("\r\n");
    }
    board_print(result == QUORING_OK ? "OK: " : "FAILED: ");
    board_print(check_text);
    board_print("\r\n");
    board_stop(result);
}

/* A button acts when it is released. So one that sticks never acts, whenever it begins to. */
#include "controller_parts.h"

enum {
    BOUNCE_US = 100 * QCTL_MS, /* a shorter change does not count */
    SHORTEST_HOLD_US = 3 * QCTL_SECOND,
    LONGEST_HOLD_US = 15 * QCTL_SECOND
};

/* Each sample has this bit, so a button that is down at the start follows no release. */
enum { KNOWN = 0x80 };

static uint8_t sample_buttons(void)
{
    const quoring_board_t *board = qctl.board;
    bool is_begin_pressed = board->is_begin_pressed && board->is_begin_pressed();
    bool is_erase_pressed = board->is_erase_pressed && board->is_erase_pressed();
    return KNOWN | (is_begin_pressed ? QUORING_BEGIN : 0) | (is_erase_pressed ? QUORING_ERASE : 0);
}

uint8_t qctl_held_button(void)
{
    qctl_buttons_t *buttons = &qctl_service.buttons;
    uint8_t sample = sample_buttons();
    if (sample != buttons->sample) {
        buttons->sample = sample;
        buttons->sample_us = qctl.now_us;
    }
    if (sample == buttons->level || qctl.now_us - buttons->sample_us < BOUNCE_US) return 0;

    uint8_t before = buttons->level;
    uint64_t held_us = buttons->sample_us - buttons->level_us;
    bool was_held = buttons->follows_release && held_us >= SHORTEST_HOLD_US && held_us <= LONGEST_HOLD_US;
    buttons->follows_release = before == KNOWN;
    buttons->level = sample;
    buttons->level_us = buttons->sample_us;
    return was_held && sample == KNOWN ? (uint8_t)(before - KNOWN) : 0;
}

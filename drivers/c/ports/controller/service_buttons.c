/* The buttons of the board, and those of a service tool. */
#include "controller_parts.h"

void quoring_controller_press(uint8_t button) { qctl_service.pressed = button; }

void qctl_take_buttons(quoring_service_facts_t *facts)
{
    const quoring_board_t *board = qctl.board;
    if (board->is_begin_pressed && board->is_begin_pressed()) facts->buttons |= QUORING_BEGIN;
    if (board->is_erase_pressed && board->is_erase_pressed()) facts->buttons |= QUORING_ERASE;
    facts->pressed = qctl_service.pressed;
    qctl_service.pressed = 0;
}

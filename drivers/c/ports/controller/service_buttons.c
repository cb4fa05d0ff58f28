/* The buttons of a maintenance tool. */
#include "controller_parts.h"

void quoring_controller_press(uint8_t button) { qctl.binding.pressed = button; }

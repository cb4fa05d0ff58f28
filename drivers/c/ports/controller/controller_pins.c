/* The pins that a product adds to that of its board. */
#include "controller_parts.h"

void quoring_add_pin(quoring_pin_t *pin)
{
    quoring_pin_t *last = &qctl.pin;
    while (last != pin && last->own.next) last = last->own.next;
    if (last == pin) return;
    pin->own.number = (uint8_t)(last->own.number + 1);
    last->own.next = pin;
}

/* A pin that was never added has the number 0, and must not switch the board's pin. */
void quoring_pin_drive(quoring_pin_t *pin, uint64_t until_us)
{
    if (pin->own.number) quoring_binding_drive_pin(&qctl.binding, pin->own.number, until_us);
}

bool quoring_pin_is_on(const quoring_pin_t *pin) { return pin->own.number && quoring_binding_is_pin_on(&qctl.binding, pin->own.number); }

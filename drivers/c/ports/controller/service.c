/* Adds the library's maintenance part to the controller. */
#include "controller_parts.h"

/* Only some ports define it: see common/quoring_port.h. */
__attribute__((weak)) void quoring_port_tend_bus(void);

qctl_service_t qctl_service;

static void hear(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)bus;
    if (flags == qctl.service_flags) quoring_binding_hear(&qctl_service.inbox, qctl.health_id, frame);
}

void quoring_add_service(uint32_t health_id, uint8_t flags)
{
    qctl.health_id = health_id;
    qctl.service_flags = flags;
    qctl.binding.tend_bus = quoring_port_tend_bus;
    quoring_binding_add_service(&qctl.binding, &qctl_service.state, &qctl_service.inbox, health_id, flags);
    qctl.hear_for_service = hear;
}

void quoring_controller_press(uint8_t button) { qctl.binding.pressed = button; }

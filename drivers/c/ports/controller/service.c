/* Adds the library's maintenance part to the controller. */
#include "controller_parts.h"

/* Only some ports define it: see common/quoring_port.h. */
__attribute__((weak)) void quoring_port_tend_bus(void);

qctl_service_t qctl_service;

void quoring_add_service(uint32_t health_id, uint8_t flags)
{
    qctl.health_id = health_id;
    qctl.service_flags = flags;
    qctl.binding.tend_bus = quoring_port_tend_bus;
    quoring_binding_add_service(&qctl.binding, &qctl_service.state, &qctl_service.inbox, health_id, flags);
    qctl.hear_for_service = qctl_hear_for_service;
}

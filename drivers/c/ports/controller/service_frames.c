/* The receive listener for maintenance frames. */
#include "controller_parts.h"

void qctl_hear_for_service(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)bus;
    if (flags == qctl.service_flags) quoring_binding_hear(&qctl_service.inbox, qctl.health_id, frame);
}

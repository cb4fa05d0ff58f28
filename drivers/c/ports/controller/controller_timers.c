/* The local timers of a product. */
#include "controller_parts.h"

static int check_timers(void)
{
    int result = qctl.binding.config->additions.time_code ? QUORING_OK : QUORING_E_FEATURE;
    for (const quoring_timer_t *timer = qctl.timers; timer; timer = timer->own.next) {
        if (!timer->deadline) result = QUORING_E_CALLBACK;
    }
    if (result != QUORING_OK) qctl.mistake = "a timer needs its `deadline`, and quoring_add_time()";
    return result;
}

/* A timer starts when its deadline changes, so every board does this in every cycle. */
static void update_timers(void)
{
    for (quoring_timer_t *timer = qctl.timers; timer; timer = timer->own.next) {
        uint64_t deadline_us = timer->deadline(qctl.binding.config->app.context);
        timer->end_us = quoring_binding_update_timer(qctl.binding.node, &timer->own.state, deadline_us);
    }
}

void quoring_add_timer(quoring_timer_t *timer)
{
    static const qctl_timer_calls_t calls = {check_timers, update_timers};
    quoring_timer_t **place = &qctl.timers;
    while (*place && *place != timer) place = &(*place)->own.next;
    *place = timer;
    qctl.timer_calls = &calls;
}

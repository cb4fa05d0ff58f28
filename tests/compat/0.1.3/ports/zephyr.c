/* The heater on Zephyr, with CONFIG_QUORING_PORT and CONFIG_QUORING_WITHDRAWAL. */
#include "heater.h"
#include "quoring_zephyr.h"

void quoring_main(void)
{
    check(quoring_zephyr_open(&config));
    check(quoring_zephyr_output());
    check(quoring_zephyr_can_with_listener(&can, hear));
    for (quoring_t *node = start();;) {
        uint64_t end_us = run_cycle(node);
        quoring_zephyr_drive_until(end_us);
        if (end_us > quoring_zephyr_now_us()) quoring_zephyr_can_send_until(&run_fan, 0, end_us);
    }
}

/* The heater on ESP-IDF, with CONFIG_QUORING_PORT. */
#include "heater.h"
#include "quoring_esp.h"

enum { TX_PIN = 4, RX_PIN = 5, OUTPUT_PIN = 7 };

void app_main(void)
{
    check(quoring_esp_open(&config, "quoring"));
    check(quoring_esp_output(OUTPUT_PIN));
    check(quoring_esp_twai(&can, TX_PIN, RX_PIN, hear));
    for (quoring_t *node = start();;) {
        uint64_t end_us = run_cycle(node);
        quoring_esp_drive_until(end_us);
        if (end_us != 0) quoring_esp_twai_send_until(&run_fan, 0, end_us);
    }
}

/* A mock of what the port uses of this header. */
#pragma once
#include "esp_err.h"

void esp_rom_gpio_connect_out_signal(uint32_t pin, uint32_t signal, bool inverts, bool inverts_enable);

/* A mock of what the port uses of this header. */
#pragma once
#include "esp_err.h"

esp_err_t esp_efuse_mac_get_default(uint8_t *address);

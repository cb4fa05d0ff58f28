/* A mock of what the port uses of this header. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef int esp_err_t;
enum { ESP_OK, ESP_ERR_INVALID_ARG = 0x102, ESP_ERR_INVALID_STATE, ESP_ERR_TIMEOUT = 0x107 };

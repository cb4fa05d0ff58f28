/* A mock of what the port uses of this header. */
#pragma once
#include "esp_err.h"

void esp_fill_random(void *bytes, size_t size);

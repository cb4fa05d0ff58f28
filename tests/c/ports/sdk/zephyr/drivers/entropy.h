/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

int entropy_get_entropy(const struct device *device, uint8_t *bytes, uint16_t size);

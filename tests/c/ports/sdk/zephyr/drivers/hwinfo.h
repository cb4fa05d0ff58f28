/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

ssize_t hwinfo_get_device_id(uint8_t *bytes, size_t size);

/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

struct flash_area { off_t fa_off; size_t fa_size; const struct device *fa_dev; };
#define flash_area_align(area) 8u
#define flash_area_erased_val(area) 0xFF
int flash_area_open(uint8_t id, const struct flash_area **area);
int flash_area_read(const struct flash_area *area, off_t offset, void *bytes, size_t size);
int flash_area_write(const struct flash_area *area, off_t offset, const void *bytes, size_t size);
int flash_area_erase(const struct flash_area *area, off_t offset, size_t size);

/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

struct flash_pages_info { off_t start_offset; size_t size; };
int flash_get_page_info_by_offs(const struct device *device, off_t offset, struct flash_pages_info *page);

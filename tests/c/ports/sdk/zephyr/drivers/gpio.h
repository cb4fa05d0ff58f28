/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

enum { GPIO_OUTPUT_INACTIVE = 1 };
struct gpio_dt_spec { const struct device *port; };
#define GPIO_DT_SPEC_GET(node, name) {&node}
int gpio_pin_configure_dt(const struct gpio_dt_spec *pin, int flags);
int gpio_pin_set_dt(const struct gpio_dt_spec *pin, int level);

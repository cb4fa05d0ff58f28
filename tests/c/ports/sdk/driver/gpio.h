/* A mock of what the port uses of this header. */
#pragma once
#include "esp_err.h"

#define CONFIG_GPIO_CTRL_FUNC_IN_IRAM 1
enum { GPIO_MODE_OUTPUT = 2 };
typedef int gpio_num_t;
typedef struct { uint64_t pin_bit_mask; int mode; } gpio_config_t;
esp_err_t gpio_config(const gpio_config_t *mode);
esp_err_t gpio_set_level(gpio_num_t pin, uint32_t level);

/* A mock of what the port uses of this header. */
#pragma once
#include <stdint.h>

uint32_t *gpio_register(uint32_t address);
#define REG_READ(address) (*gpio_register(address))
#define REG_WRITE(address, value) (*gpio_register(address) = (value))

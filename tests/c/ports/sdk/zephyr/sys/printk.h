/* A mock of what the port uses of this header. */
#pragma once

__attribute__((format(printf, 1, 2))) void printk(const char *format, ...);

/* A mock of what the port uses of this header. */
#pragma once

#define IRAM_ATTR __attribute__((section("iram")))

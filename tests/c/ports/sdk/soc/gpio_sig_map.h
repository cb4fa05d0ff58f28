/* A mock of what the port uses of this header. */
#pragma once

#define SIG_GPIO_OUT_IDX 128

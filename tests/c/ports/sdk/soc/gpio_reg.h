/* A mock of what the port uses of this header. */
#pragma once

#define GPIO_FUNC0_OUT_SEL_CFG_REG 0x554

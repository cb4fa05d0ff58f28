/* A mock of what the port uses of this header. */
#pragma once

enum { SYS_REBOOT_COLD = 1 };

/* A mock of what the port uses of this header. */
#pragma once

enum { SYS_REBOOT_COLD = 1 };

/* It is weak, so that a test of only some files of the port need not define it. */
__attribute__((weak)) void sys_reboot(int type);

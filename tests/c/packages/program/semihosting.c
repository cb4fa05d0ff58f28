/* The test program's machine: QEMU's Cortex-M or RISC-V board, with semihosting for its output. */
#include <stdint.h>

#include "board.h"

enum { WRITE_TEXT = 0x04, EXIT = 0x18, APPLICATION_EXIT = 0x20026, RUN_TIME_ERROR = 0x20023 };

void begin(void);

#if defined(__arm__)
static void on_fault(void) { board_exit(1); }

extern char stack_top[];
__attribute__((section(".start"), used)) static const struct {
    char *stack;
    void (*handlers[3])(void);
} vectors = {stack_top, {begin, on_fault, on_fault}};

static void ask_host(uintptr_t operation, uintptr_t argument)
{
    register uintptr_t r0 __asm__("r0") = operation, r1 __asm__("r1") = argument;
    __asm__ volatile("bkpt 0xAB" : "+r"(r0) : "r"(r1) : "memory");
}
#else
__asm__(".pushsection .start, \"ax\"\n la sp, stack_top\n tail begin\n .popsection");

static void ask_host(uintptr_t operation, uintptr_t argument)
{
    register uintptr_t a0 __asm__("a0") = operation, a1 __asm__("a1") = argument;
    /* QEMU knows the request by these three instructions, uncompressed and on one page. */
    __asm__ volatile(".balign 16\n .option push\n .option norvc\n"
                     "slli zero, zero, 31\n ebreak\n srai zero, zero, 7\n .option pop"
                     : "+r"(a0) : "r"(a1) : "memory");
}
#endif

void board_print(const char *text) { ask_host(WRITE_TEXT, (uintptr_t)text); }

void board_exit(int status)
{
    for (;;) ask_host(EXIT, status ? RUN_TIME_ERROR : APPLICATION_EXIT);
}

void begin(void)
{
    /* The FPU is off after a reset. */
#if defined(__ARM_FP)
    *(volatile uint32_t *)0xE000ED88 |= 0xFu << 20;
#endif
    /* UNALIGN_TRP. A Cortex-M0 always traps. */
#if defined(__thumb2__) && !defined(__ARM_FEATURE_UNALIGNED)
    *(volatile uint32_t *)0xE000ED14 |= 1u << 3;
#endif
    board_exit(main());
}

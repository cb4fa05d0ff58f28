/* The test program's machine: QEMU's Xtensa simulator with the core lx106. A timer interrupts the
 * program all the time. At the end, it prints the most bytes that were on the stack. */
#include <stdint.h>

#include "board.h"

enum { EXIT = 1, WRITE = 4, TIMER = 1 << 6, INTERRUPT_CAUSE = 4, PERIOD = 4999 };
#define UNUSED_STACK 0x5AA55AA5u

void begin(void);
void on_exception(void);
extern uint32_t stack_bottom[], stack_top[];

/* The core begins at the first byte. With VECBASE there too, all exceptions come to offset 0x30.
 * They have their own stack, so that the measured one is that of the program alone. */
__asm__(".pushsection .start, \"ax\"\n"
        "vectors: j 1f\n .org 0x30\n j 2f\n"
        ".align 4\n .literal_position\n"
        "1: movi a1, vectors\n wsr a1, vecbase\n movi a1, stack_top\n movi a0, begin\n jx a0\n"
        "2: wsr a1, excsave1\n movi a1, stack_top + 4096\n"
        ".irp n, 0, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11\n s32i a\\n, a1, 4 * \\n\n .endr\n"
        "rsr a0, sar\n s32i a0, a1, 4\n"
        "movi a0, on_exception\n callx0 a0\n"
        "l32i a0, a1, 4\n wsr a0, sar\n"
        ".irp n, 0, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11\n l32i a\\n, a1, 4 * \\n\n .endr\n"
        "rsr a1, excsave1\n rfe\n"
        ".popsection");

static void ask_host(uint32_t operation, uint32_t first, const void *second, uint32_t third)
{
    register uint32_t a2 __asm__("a2") = operation, a3 __asm__("a3") = first, a5 __asm__("a5") = third;
    register const void *a4 __asm__("a4") = second;
    __asm__ volatile("simcall" : "+r"(a2), "+r"(a3) : "r"(a4), "r"(a5) : "memory");
}

void board_print(const char *text)
{
    for (; *text; text++) ask_host(WRITE, 1, text, 1);
}

void board_exit(int status)
{
    for (;;) ask_host(EXIT, (uint32_t)status, 0, 0);
}

static void set_timer(void)
{
    uint32_t cycles;
    __asm__ volatile("rsr %0, ccount" : "=r"(cycles));
    __asm__ volatile("wsr %0, ccompare0" : : "r"(cycles + PERIOD));
}

void on_exception(void)
{
    uint32_t cause;
    __asm__ volatile("rsr %0, exccause" : "=r"(cause));
    if (cause != INTERRUPT_CAUSE) {
        print_number("exception ", cause);
        board_exit(1);
    }
    on_timer();
    set_timer();
}

void begin(void)
{
    volatile uint32_t *deepest = stack_bottom;
    /* Up to the frame of this function. */
    for (volatile uint32_t *word = deepest; word + 32 < stack_top; word++) *word = UNUSED_STACK;
    set_timer();
    __asm__ volatile("wsr %0, intenable\n wsr %1, ps\n rsync" : : "r"(TIMER), "r"(0) : "memory");
    int status = main();
    while (*deepest == UNUSED_STACK) deepest++;
    print_number("bytes of stack: ", 4 * (unsigned long)(stack_top - deepest));
    board_exit(status);
}

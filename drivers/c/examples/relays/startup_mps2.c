/* The vector table of the MPS2 board, and the code that runs before main(). */
#include <string.h>

#include "mps2.h"

/* From mps2.ld. */
extern char data_begin[], data_end[], data_in_flash[], bss_begin[], bss_end[], stack_top[];

int main(void);

static void halt(void)
{
    disable_interrupts();
    LEDS = 0; /* the relays, which no interrupt will release any more */
    for (;;) {}
}

void on_systick(void) __attribute__((weak, alias("halt")));
void on_uart(void) __attribute__((weak, alias("halt")));

void on_reset(void)
{
    memcpy(data_begin, data_in_flash, (size_t)(data_end - data_begin));
    memset(bss_begin, 0, (size_t)(bss_end - bss_begin));
    main();
    for (;;) wait_for_interrupt(); /* interrupts go on, so the console can send its last line */
}

__attribute__((section(".vectors"), used)) static const struct {
    void *stack;
    void (*reset)(void), (*faults[13])(void), (*systick)(void), (*uarts[6])(void);
} vectors = {
    stack_top,
    on_reset,
    {halt, halt, halt, halt, halt},
    on_systick,
    {on_uart, on_uart, on_uart, on_uart, on_uart, on_uart},
};

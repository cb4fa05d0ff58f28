/* The vector table of the MPS2 board, and the code that runs before main(). */
#include <string.h>

/* From mps2.ld. */
extern char data_begin[], data_end[], data_in_flash[], bss_begin[], bss_end[], stack_top[];

int main(void);

static void halt(void)
{
    for (;;) {}
}

void on_reset(void)
{
    memcpy(data_begin, data_in_flash, (size_t)(data_end - data_begin));
    memset(bss_begin, 0, (size_t)(bss_end - bss_begin));
    main();
    halt();
}

/* No image enables an interrupt. */
__attribute__((section(".vectors"), used)) static const struct {
    void *stack;
    void (*reset)(void), (*faults[5])(void);
} vectors = {stack_top, on_reset, {halt, halt, halt, halt, halt}};

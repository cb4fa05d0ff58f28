/* The registers of Arm's MPS2 board with the image AN385, a Cortex-M3. */
#ifndef MPS2_H
#define MPS2_H

#include <stdint.h>

enum { TICKS_PER_US = 25 };

typedef volatile struct {
    uint32_t data, state, control, interrupts, divider;
} uart_t;

#define UART(number) ((uart_t *)(0x40004000u + 0x1000u * (number)))
enum { UART_TX_FULL = 1, UART_RX_FULL = 2 };                                     /* state */
enum { UART_TX = 1, UART_RX = 2, UART_TX_INTERRUPT = 4, UART_RX_INTERRUPT = 8 }; /* control */

/* Both timers count down. */
typedef volatile struct {
    uint32_t control, value, reload;
} counter_t;

typedef volatile struct {
    uint32_t control, reload, value;
} systick_t;

#define TIMER ((counter_t *)0x40000000u)
#define SYSTICK ((systick_t *)0xE000E010u)
enum { TIMER_ENABLE = 1, SYSTICK_INTERRUPT = 2, SYSTICK_CORE_CLOCK = 4 }; /* control */

#define LEDS (*(volatile uint32_t *)0x4002F004u)
#define INTERRUPTS_ENABLE (*(volatile uint32_t *)0xE000E100u)
#define INTERRUPTS_RAISE (*(volatile uint32_t *)0xE000E200u)

/* Returns what restore_interrupts() needs. */
static inline uint32_t disable_interrupts(void)
{
    uint32_t before;
    __asm__ volatile("mrs %0, primask\n cpsid i" : "=r"(before) : : "memory");
    return before;
}

static inline void restore_interrupts(uint32_t before)
{
    __asm__ volatile("msr primask, %0" : : "r"(before) : "memory");
}

/* It also returns for an interrupt that disable_interrupts() holds back. */
static inline void wait_for_interrupt(void)
{
    __asm__ volatile("wfi" : : : "memory");
}

/* The handlers in the table of startup_mps2.c. */
void on_systick(void);
void on_uart(void);

#endif

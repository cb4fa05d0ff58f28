/* The board of the example `relays`, with a clock that the test advances in steps.
 *
 * After each step, the board stops its timers and sends two bytes on UART 3: all LEDs that were on
 * at a tick of the step, and the milliseconds of its clock. The test answers with the number of
 * bytes that it has sent to the other UARTs. When these have arrived, the next step begins. So a
 * slow host takes none of the boards' time. `src/lockstep.rs` is the other side.
 */
#include "mps2.h"

/* The program must not sleep while the timers run: QEMU would skip ticks to save the host time. */
static void spin(void)
{
    for (int turn = 0; turn < 400; turn++) __asm__ volatile("");
}

#define wait_for_interrupt spin
#define on_systick on_systick_of_board
#include "board_mps2.c"
#undef wait_for_interrupt
#undef on_systick

enum { TICKS_PER_STEP = 5, TEST_INTERRUPT = 1 << 18 };

#define TEST UART(3)
#define INTERRUPTS_DISABLE (*(volatile uint32_t *)0xE000E180u)
#define INTERRUPTS_CLEAR (*(volatile uint32_t *)0xE000E280u)
#define SYSTICK_PRIORITY (*(volatile uint8_t *)0xE000ED23u)

/* Sleeps until a UART has news, and does the work of its interrupt. */
static void serve_uarts(void)
{
    wait_for_interrupt();
    INTERRUPTS_CLEAR = UINT32_MAX; /* those whose UART still asks for them stay */
    TEST->interrupts = UART_RX;
    on_uart();
}

static void exchange(uint8_t leds)
{
    static uint32_t announced;
    uint32_t interrupts = disable_interrupts();
    INTERRUPTS_ENABLE = TEST_INTERRUPT;
    on_uart(); /* what the board has queued belongs to this step */
    TEST->data = leds;
    TEST->data = (uint8_t)((board_now_us() + 500) / 1000);
    while (!(TEST->state & UART_RX_FULL)) serve_uarts();
    announced += TEST->data;
    while (received[0].added + received[1].added + received[2].added != announced) serve_uarts();
    INTERRUPTS_DISABLE = TEST_INTERRUPT; /* it has no handler */
    INTERRUPTS_RAISE = 1;                /* so that each step begins alike */
    restore_interrupts(interrupts);
}

void on_systick(void)
{
    static uint32_t ticks, leds;
    on_systick_of_board();
    if (ticks++ == 0) {
        SYSTICK_PRIORITY = 0xFF; /* only a more urgent interrupt ends a sleep in this handler */
        TEST->divider = UART(CONSOLE)->divider;
        TEST->control = UART_TX | UART_RX | UART_RX_INTERRUPT;
    }
    leds |= LEDS;
    if (ticks % TICKS_PER_STEP != 0) return;

    TIMER->control &= ~TIMER_ENABLE;
    SYSTICK->control &= ~TIMER_ENABLE;
    exchange((uint8_t)leds);
    leds = LEDS;
    TIMER->control |= TIMER_ENABLE;
    SYSTICK->control |= TIMER_ENABLE;
}

/* The vector table, the code that runs before main(), and the error stop. */
#include <string.h>

#include "board.h"

/* From sections.ld. */
extern char data_begin[], data_end[], data_in_flash[], bss_begin[], bss_end[], stack_top[];

int main(void);

volatile int board_error;

__attribute__((noinline)) void board_stop(int error)
{
    board_error = error;
    quoring_stm32_drive_until(0);
#ifdef WITH_WITHDRAWAL
    quoring_stm32_can_withdraw();
#endif
    for (;;) {}
}

void board_reset(void)
{
    const uint32_t aircr = 0xE000ED0C;
    *(volatile uint32_t *)aircr = 0x05FA0004;
    for (;;) {}
}

void board_check(int result)
{
    if (result != QUORING_OK) board_stop(result);
}

__attribute__((weak)) void board_print(const char *text) { (void)text; }

static void on_fault(void) { board_stop(QUORING_E_HALTED); }

static void on_nmi(void)
{
    if (quoring_stm32_nmi()) return;
    on_fault();
}

void on_reset(void)
{
#ifdef QUORING_STM32H7
    board_start_supply();
#endif
    memcpy(data_begin, data_in_flash, (size_t)(data_end - data_begin));
    memset(bss_begin, 0, (size_t)(bss_end - bss_begin));
    main();
}

#ifdef QUORING_STM32G0
enum { TIM2_INTERRUPT = 15 };
#else
enum { TIM2_INTERRUPT = 28 };
#endif

/* On all these chips, the CAN interrupts are among IRQs 19 to 21, except for CAN2 on the F1 and
 * F4. */
#if defined(QUORING_STM32_SECOND_CAN) && (defined(QUORING_STM32F1) || defined(QUORING_STM32F4))
#define CAN2_INTERRUPT 63
enum { LAST_INTERRUPT = CAN2_INTERRUPT + 2 };
#elif defined(WITH_WITHDRAWAL) && !defined(QUORING_STM32G0)
enum { LAST_INTERRUPT = TIM2_INTERRUPT };
#else
enum { LAST_INTERRUPT = 21 };
#endif

__attribute__((section(".vectors"), used)) static const struct {
    void *stack;
    void (*exceptions[15])(void);
    void (*interrupts[LAST_INTERRUPT + 1])(void);
} vectors = {
    stack_top,
    {on_reset, on_nmi, on_fault, on_fault, on_fault, on_fault},
    {
        [19] = quoring_stm32_can_interrupt, quoring_stm32_can_interrupt, quoring_stm32_can_interrupt,
#ifdef WITH_WITHDRAWAL
        [TIM2_INTERRUPT] = quoring_stm32_timer_interrupt,
#endif
#ifdef CAN2_INTERRUPT
        [CAN2_INTERRUPT] = quoring_stm32_can_interrupt, quoring_stm32_can_interrupt, quoring_stm32_can_interrupt,
#endif
    },
};

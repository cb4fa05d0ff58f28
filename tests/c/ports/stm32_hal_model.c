/* What ST's HAL does to the registers in a project of STM32CubeMX. */
#include "stm32_test.h"

#define ON_H7(h7, others) (FAMILY == H7 ? (h7) : (others))
#define NVIC_ISER 0xE000E100u

enum { CAN = ON_H7(0x4000A000, 0x40006400), CAN_SIZE = 0x400 };
enum { CCCR = 0x18, IR = 0x50, IE = 0x54, ILS = 0x58, SIDFC = 0x84, RXF0C = 0xA0, TXBC = 0xC0 };
enum { INIT = 1, CCE = 2, MON = 1 << 5, DAR = 1 << 6 };
enum { MCR = 0, TSR = 8, IER = 0x14, BTR = 0x1C, FMR = 0x200, INRQ = 1, NART = 1 << 4, LBKM = 1 << 30 };
enum { TIM2 = 0x40000000, CR1 = 0, SMCR = 8, DIER = 0x0C, SR = 0x10, EGR = 0x14, CCMR1 = 0x18, CCMR2 = 0x1C };
enum { CCER = 0x20, PSC = 0x28, ARR = 0x2C };

handler_t handler;

static void set_bits(uint32_t address, uint32_t bits) { put(address, get(address) | bits); }

void run_handler(void (*of_port)(void), void (*of_hal)(void))
{
    if (handler == HAL_THEN_PORT || handler == ONLY_HAL) of_hal();
    if (handler != ONLY_HAL) of_port();
    if (handler == PORT_THEN_HAL) of_hal();
}

void hal_can_interrupt(void)
{
    for (uint32_t can = CAN; can < CAN + BUSES * CAN_SIZE; can += CAN_SIZE) {
        if (HAS_FDCAN) put(can + IR, get(can + IR) & get(can + IE));
        else if (get(can + IER) & 1) put(can + TSR, 0x010101);
    }
}

void hal_timer_interrupt(void) { put(TIM2 + SR, ~(get(TIM2 + SR) & get(TIM2 + DIER))); }

void hal_init_can(int bus)
{
    uint32_t can = CAN + bus * CAN_SIZE;
    if (HAS_FDCAN) {
        set_bits(can + CCCR, INIT);
        set_bits(can + CCCR, CCE);
        set_bits(can + CCCR, DAR | MON);
        put(can + ILS, UINT32_MAX);
    } else {
        put(can + MCR, INRQ | NART);
        put(can + BTR, LBKM);
        put(CAN + FMR, 0);
    }
}

void hal_start_can(int bus)
{
    uint32_t control = CAN + bus * CAN_SIZE + (HAS_FDCAN ? CCCR : MCR);
    put(control, get(control) & ~(uint32_t)(HAS_FDCAN ? INIT | CCE : INRQ));
}

void hal_give_memory_to_fdcan2(uint32_t first_word, uint32_t frames)
{
    uint32_t can = CAN + CAN_SIZE;
    put(can + SIDFC, 4 * first_word);
    put(can + RXF0C, frames << 16 | 4 * first_word);
    put(can + TXBC, frames << 24 | (4 * first_word + 16 * frames));
}

void hal_init_timer(uint32_t timer)
{
    put(timer + PSC, TIMER_HZ / SECOND - 1);
    put(timer + ARR, 999);
    put(timer + EGR, 1);
    put(timer + SMCR, 7); /* an external clock */
    put(timer + CCER, 0);
    put(timer + CCMR1, 1 << 8); /* channel 2 is an input */
    put(timer + CCMR2, 0x68);   /* channel 3 makes PWM, for which the HAL buffers its time */
    put(timer + CCER, 1 << 4);
    put(timer + CR1, 1);
}

void hal_take_tick(uint32_t timer, bool is_taken)
{
    put(timer + DIER, is_taken);
    put(NVIC_ISER, 1u << (timer == TIM2 ? TIM2_INTERRUPT : TIM2_INTERRUPT + 1));
}

bool hal_has_tick(uint32_t timer) { return get(timer + DIER) == 1; }

/* Four more output pins, on the channels of TIM3. */
#include "stm32_chip.h"

#ifdef QUORING_STM32F1

int quoring_stm32_pins(uint32_t timer_hz)
{
    (void)timer_hz;
    return refuse(NO_PIN_TIMER, QUORING_E_FEATURE);
}

static void drive_until(uint32_t channel, uint64_t end_us) { (void)channel, (void)end_us; }

#else

#include "stm32_tim.h"

/* TIM3 has 16 bits. The ticks are long, so that a lease fits into one period. */
enum { TICK_US = 100, LONGEST_DRIVE_US = 6000000 };

/* Switching a pin on takes less time than this many ticks. */
enum { SHORTEST_DRIVE = 1 };

/* The first channel of a CCMR has its mode one byte below that of the second. */
enum { MODE = 7 << 12, FIRST_OF_PAIR = 8, ALL_CHANNELS = 0x1111 };

/* A timer that does not count would never switch a pin off. */
static bool is_started;

int quoring_stm32_pins(uint32_t timer_hz)
{
    if (timer_hz == 0 || timer_hz % MEGAHERTZ != 0) return refuse(ODD_TIMER_CLOCK, QUORING_E_ARGUMENT);
    is_started = false;
    if (gives_tick(TIM3, TIM3_IRQ)) return refuse(PIN_TIMER_IS_TAKEN, QUORING_E_CLOCK_STOOD);
    clear_modes(TIM3);
    put(TIM3 + CCMR1, LOW | LOW >> FIRST_OF_PAIR);
    put(TIM3 + CCMR2, LOW | LOW >> FIRST_OF_PAIR);
    put(TIM3 + CCER, ALL_CHANNELS);
    put(TIM3 + PSC, timer_hz / MEGAHERTZ * TICK_US - 1);
    put(TIM3 + ARR, UINT16_MAX);
    put(TIM3 + EGR, EGR_UG); /* loads the prescaler */
    put(TIM3 + CR1, CR1_CEN);
    is_started = get(TIM3 + CR1) == CR1_CEN;
    return is_started ? QUORING_OK : refuse(NO_PIN_TIMER, QUORING_E_CLOCK_STOOD);
}

/* `channel` counts from 0. Two channels share a register, so interrupts must be masked. */
static void set_mode(uint32_t channel, uint32_t mode)
{
    uint32_t address = TIM3 + (channel < 2 ? CCMR1 : CCMR2), shift = channel % 2 ? 0 : FIRST_OF_PAIR;
    put(address, (get(address) & ~((uint32_t)MODE >> shift)) | mode >> shift);
}

static void drive_until(uint32_t channel, uint64_t end_us)
{
    if (!is_started) return;
    uint32_t mask = mask_interrupts();
    /* The counter is read before the clock, so a delay between them ends the pin early. */
    uint32_t count = get(TIM3 + CNT);
    uint32_t left = quoring_time_left(quoring_stm32_now_us(), end_us, LONGEST_DRIVE_US) / TICK_US;
    if (left > SHORTEST_DRIVE) {
        put(TIM3 + CCR1 + 4 * channel, (uint16_t)(count + left));
        set_mode(channel, HIGH);
        set_mode(channel, LOW_AT_MATCH);
    }
    /* A match that was missed would come again only after a whole period of the counter. */
    uint32_t passed = (uint16_t)(get(TIM3 + CNT) - count);
    if (passed + SHORTEST_DRIVE >= left) set_mode(channel, LOW);
    restore_interrupts(mask);
}

#endif

void quoring_stm32_drive_pin1_until(uint64_t end_us) { drive_until(0, end_us); }
void quoring_stm32_drive_pin2_until(uint64_t end_us) { drive_until(1, end_us); }
void quoring_stm32_drive_pin3_until(uint64_t end_us) { drive_until(2, end_us); }
void quoring_stm32_drive_pin4_until(uint64_t end_us) { drive_until(3, end_us); }

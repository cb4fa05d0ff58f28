/* TIM2 is the clock. Its channel 1 ends a sleep, channel 2 is the output, and channel 3 is the
 * alarm for pending frames. */
#include "stm32_tim.h"

#ifdef QUORING_STM32F1

/* TIM2 has 16 bits, and TIM3 counts its wraps. The ticks are long, so that a lease fits into one
 * period of TIM2. */
enum { TICK_US = 100, LONGEST_DRIVE_US = 6000000, CR2_MMS_UPDATE = 2 << 4, SMCR_COUNTS_TIM2 = 1 << 4 | 7 };

static bool is_taken(void) { return gives_tick(TIM2, TIM2_IRQ) || gives_tick(TIM3, TIM3_IRQ); }

static bool start_upper_half(void)
{
    clear_modes(TIM3);
    put(TIM3 + PSC, 0);
    put(TIM3 + ARR, UINT16_MAX);
    put(TIM3 + EGR, EGR_UG);
    put(TIM2 + CR2, CR2_MMS_UPDATE);
    put(TIM3 + SMCR, SMCR_COUNTS_TIM2);
    put(TIM3 + CR1, CR1_CEN);
    return get(TIM3 + CR1) == CR1_CEN;
}

static uint32_t read_counter(void)
{
    for (;;) {
        uint32_t upper = get(TIM3 + CNT);
        uint32_t lower = get(TIM2 + CNT);
        (void)get(TIM3 + CNT); /* TIM3 follows a wrap a few cycles later */
        if (get(TIM3 + CNT) == upper) return upper << 16 | lower;
    }
}

#else

enum { TICK_US = 1, LONGEST_DRIVE_US = QUORING_LONGEST_DRIVE_US };

static bool is_taken(void) { return gives_tick(TIM2, TIM2_IRQ); }
static bool start_upper_half(void) { return true; }
static uint32_t read_counter(void) { return get(TIM2 + CNT); }

#endif

/* Switching the output on takes less time than this. */
enum { SHORTEST_DRIVE = 100 / TICK_US };

static uint64_t ticks;
static volatile bool is_woken;

uint64_t quoring_stm32_now_us(void)
{
    uint32_t mask = mask_interrupts();
    ticks += read_counter() - (uint32_t)ticks;
    uint64_t now = ticks * TICK_US;
    restore_interrupts(mask);
    return now;
}

static uint64_t now_us(void *context)
{
    (void)context;
    return quoring_stm32_now_us();
}

int quoring_stm32_clock(quoring_config_t *config, uint32_t timer_hz)
{
    stop_faulty_prefetch();
    uint32_t megahertz = 0; /* counted, because a division costs a Cortex-M0 270 bytes of flash */
    for (; timer_hz >= MEGAHERTZ; timer_hz -= MEGAHERTZ) megahertz++;
    if (megahertz == 0 || timer_hz != 0) return refuse(ODD_TIMER_CLOCK, QUORING_E_ARGUMENT);
    if (is_taken()) return refuse(TIMER_IS_TAKEN, QUORING_E_CLOCK_STOOD);
    clear_modes(TIM2);
    put(TIM2 + CCMR1, LOW);
    put(TIM2 + CCER, CCER_CC2E);
    put(TIM2 + PSC, megahertz * TICK_US - 1);
    put(TIM2 + ARR, UINT32_MAX);
    put(TIM2 + EGR, EGR_UG); /* loads the prescaler */
    put(TIM2 + CR1, CR1_CEN);
    if (get(TIM2 + CR1) != CR1_CEN || !start_upper_half()) return refuse(TIMER_IS_OFF, QUORING_E_CLOCK_STOOD);
    put(NVIC_ISER, 1u << TIM2_IRQ);
    config->now_us = now_us;
    config->chip_id = (const void *)UID;
    config->chip_id_size = UID_BYTES;
    return QUORING_OK;
}

/* The next two functions need interrupts masked. This one reads the clock, and returns the ticks
 * until a time, at most those of `longest_us`. */
NOT_INLINED static uint32_t ticks_until(uint64_t time_us, uint32_t longest_us)
{
    return quoring_time_left(quoring_stm32_now_us(), time_us, longest_us) / TICK_US;
}

static uint32_t ticks_since_reading(void) { return read_counter() - (uint32_t)ticks; }

void quoring_stm32_wake(void) { is_woken = true; }

/* A masked interrupt ends the sleep, too. That of channel 1 is taken back before it can run. */
void quoring_stm32_sleep_until(uint64_t time_us)
{
    uint32_t mask = mask_interrupts();
    uint32_t alarm = get(TIM2 + DIER);
    uint32_t left = ticks_until(time_us, QUORING_LONGEST_SLEEP_US);
    put(TIM2 + CCR1, (uint32_t)ticks + left);
    put(TIM2 + SR, SR_CC3IF); /* a 1 leaves a flag as it is */
    put(TIM2 + DIER, alarm | DIER_CC1IE);
    if (!is_woken && ticks_since_reading() < left) wait_for_interrupt();
    put(TIM2 + DIER, alarm);
    (void)get(TIM2 + DIER); /* waits until the write has reached the timer */
    barrier();
    put(NVIC_ICPR, 1u << TIM2_IRQ);
    barrier();
    restore_interrupts(mask);
    barrier(); /* lets the interrupt run that has ended the sleep */
    is_woken = false;
}

void quoring_stm32_drive_until(uint64_t end_us)
{
    uint32_t mask = mask_interrupts();
    uint32_t left = ticks_until(end_us, LONGEST_DRIVE_US);
    if (left > SHORTEST_DRIVE) {
        put(TIM2 + CCR2, (uint32_t)ticks + left);
        put(TIM2 + CCMR1, HIGH);
        put(TIM2 + CCMR1, LOW_AT_MATCH);
    }
    /* A match that was missed would come again only after a whole period of the counter. */
    if (ticks_since_reading() + SHORTEST_DRIVE >= left) put(TIM2 + CCMR1, LOW);
    restore_interrupts(mask);
}

bool quoring_stm32_set_alarm(uint64_t time_us)
{
    uint32_t left = ticks_until(time_us, LONGEST_DRIVE_US);
    put(TIM2 + CCR3, (uint32_t)ticks + left);
    put(TIM2 + DIER, DIER_CC3IE);
    return ticks_since_reading() < left;
}

void quoring_stm32_clear_alarm(void)
{
    put(TIM2 + DIER, 0);
    put(TIM2 + SR, SR_CC1IF);
}

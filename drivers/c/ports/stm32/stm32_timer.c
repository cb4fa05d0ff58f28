/* TIM2 counts microseconds. Its channel 1 ends a sleep, and its channel 2 is the output. */
#include "stm32_chip.h"

enum {
    CR1 = 0x40000000,
    DIER = CR1 + 0x0C,
    SR = CR1 + 0x10,
    EGR = CR1 + 0x14,
    CCMR1 = CR1 + 0x18,
    CCER = CR1 + 0x20,
    CNT = CR1 + 0x24,
    PSC = CR1 + 0x28,
    ARR = CR1 + 0x2C,
    CCR1 = CR1 + 0x34,
    CCR2 = CR1 + 0x38
};
enum { CR1_CEN = 1, DIER_CC1IE = 1 << 1, EGR_UG = 1, CCER_CC2E = 1 << 4 };
enum { LOW_AT_MATCH = 2 << 12, LOW = 4 << 12, HIGH = 5 << 12 }; /* modes of channel 2 in CCMR1 */
enum { MEGAHERTZ = 1000000, UID_BYTES = 12 };

/* Switching the output on takes less time than this. */
enum { SHORTEST_DRIVE_US = 100 };

static uint64_t last_us;
static volatile bool is_woken;

uint64_t quoring_stm32_now_us(void)
{
    uint32_t mask = mask_interrupts();
    last_us += get(CNT) - (uint32_t)last_us;
    uint64_t now = last_us;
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
    if (timer_hz == 0 || timer_hz % MEGAHERTZ != 0) return QUORING_E_ARGUMENT;
    put(DIER, 0);
    put(CCMR1, LOW);
    put(CCER, CCER_CC2E);
    put(PSC, timer_hz / MEGAHERTZ - 1);
    put(ARR, UINT32_MAX);
    put(EGR, EGR_UG); /* loads the prescaler */
    put(CR1, CR1_CEN);
    if (get(CR1) != CR1_CEN) return QUORING_E_CLOCK_STOOD;
    put(NVIC_ISER, 1u << TIM2_IRQ);
    config->now_us = now_us;
    config->chip_id = (const void *)UID;
    config->chip_id_size = UID_BYTES;
    return QUORING_OK;
}

void quoring_stm32_wake(void) { is_woken = true; }

/* A masked interrupt ends the sleep, too. That of the timer is taken back before it can run. */
void quoring_stm32_sleep_until(uint64_t time_us)
{
    uint32_t mask = mask_interrupts();
    uint64_t now = quoring_stm32_now_us();
    uint32_t left = quoring_time_left(now, time_us, QUORING_LONGEST_SLEEP_US);
    put(CCR1, (uint32_t)now + left);
    put(SR, 0);
    put(DIER, DIER_CC1IE);
    if (!is_woken && get(CNT) - (uint32_t)now < left) wait_for_interrupt();
    put(DIER, 0);
    (void)get(DIER); /* waits until the write has reached the timer */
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
    uint64_t now = quoring_stm32_now_us();
    uint32_t left = quoring_time_left(now, end_us, QUORING_LONGEST_DRIVE_US);
    if (left > SHORTEST_DRIVE_US) {
        put(CCR2, (uint32_t)now + left);
        put(CCMR1, HIGH);
        put(CCMR1, LOW_AT_MATCH);
    }
    /* A match that was missed would come again only after 71 minutes. */
    if (get(CNT) - (uint32_t)now + SHORTEST_DRIVE_US >= left) put(CCMR1, LOW);
    restore_interrupts(mask);
}

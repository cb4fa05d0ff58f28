/* The model's TIM2 and TIM3, and the interrupt of TIM2. */
#include <assert.h>

#include "stm32_test.h"

#define COUNTER_MASK (FAMILY == F1 ? 0xFFFFu : 0xFFFFFFFFu)

enum { TIM2 = 0x40000000, TIM3 = 0x400, CR1 = 0, CR2 = 4, SMCR = 8, DIER = 0x0C, SR = 0x10, EGR = 0x14 };
enum { CCMR1 = 0x18, CCMR2 = 0x1C, CCER = 0x20, CNT = 0x24, PSC = 0x28, ARR = 0x2C, CCR1 = 0x34, CCR3 = 0x3C };
enum { OUTPUT = 2, CC2S = 3 << 8, CC2E = 1 << 4, OC3PE = 1 << 3 };
enum { LOW_AT_MATCH = 2, LOW = 4, HIGH = 5 };

uint64_t true_us;
bool is_output_on;
bool are_pins_on[4];
bool is_tim3_clock_off;
uint32_t tim3_write_us;
bool has_timer_handler = true;
bool are_interrupts_masked;

static uint32_t registers[2 * TIM3];
static uint32_t tick_us = 1, tick_phase;
static uint32_t upper_prescaler, tim3_cycles;
static uint64_t wrap_us; /* when TIM2 has last wrapped */
static bool is_pending, is_in_handler;

static bool is_raised(void) { return is_pending || (registers[SR] & registers[DIER]); }

void timer_set_pending(bool is_set) { is_pending = is_set; }

void timer_take_interrupt(void)
{
    if (are_interrupts_masked || is_in_handler || !is_raised()) return;
    is_pending = false;
    is_in_handler = true;
    if (has_timer_handler) run_handler(quoring_stm32_timer_interrupt, hal_timer_interrupt);
    is_in_handler = false;
}

uint32_t mask_interrupts(void)
{
    bool was_masked = are_interrupts_masked;
    are_interrupts_masked = true;
    return was_masked;
}

void restore_interrupts(uint32_t mask)
{
    are_interrupts_masked = mask;
    crc_take_interrupt();
    timer_take_interrupt();
}

static void tick(void)
{
    registers[CNT] = (registers[CNT] + 1) & COUNTER_MASK;
    if (registers[CNT] == 0) wrap_us = true_us;
    for (uint32_t channel = 1; channel <= 4; channel++) {
        if (registers[CNT] != (registers[CCR1 + 4 * (channel - 1)] & COUNTER_MASK)) continue;
        registers[SR] |= 1u << channel;
        if (channel == OUTPUT && registers[CCMR1] >> 12 == LOW_AT_MATCH) is_output_on = false;
    }
}

/* It follows a wrap of TIM2 only after the next access. */
static void count_wrap(void)
{
    bool is_chained = registers[CR2] == 0x20 && registers[TIM3 + SMCR] == 0x17 && registers[TIM3 + CR1];
    if (is_chained) assert(upper_prescaler == 0 && registers[TIM3 + ARR] == 0xFFFF);
    if (is_chained && wrap_us) registers[TIM3 + CNT] = (registers[TIM3 + CNT] + 1) & 0xFFFF;
    wrap_us = 0;
}

/* Returns the 8 bits of CCMR1 or CCMR2 for a channel of TIM3, which counts from 0. */
static uint32_t setup_of(uint32_t channel) { return registers[TIM3 + CCMR1 + 4 * (channel / 2)] >> 8 * (channel % 2) & 0xFF; }

static void run_tim3_for_a_microsecond(void)
{
    uint32_t *tim3 = registers + TIM3;
    if (!tim3[CR1] || tim3[SMCR] || (tim3_cycles += TIMER_HZ / SECOND) <= upper_prescaler) return;
    tim3_cycles -= upper_prescaler + 1;
    tim3[CNT] = tim3[CNT] == tim3[ARR] ? 0 : (tim3[CNT] + 1) & 0xFFFF;
    for (uint32_t channel = 0; channel < 4; channel++) {
        if (tim3[CNT] == tim3[CCR1 + 4 * channel] && setup_of(channel) == LOW_AT_MATCH << 4) are_pins_on[channel] = false;
    }
}

static void update_pins(void)
{
    for (uint32_t channel = 0; channel < 4; channel++) {
        bool is_enabled = (registers[TIM3 + CCER] >> 4 * channel & 15) == 1;
        if (!is_enabled || setup_of(channel) != LOW_AT_MATCH << 4) are_pins_on[channel] = is_enabled && setup_of(channel) == HIGH << 4;
    }
}

void timer_run(uint64_t us)
{
    for (uint64_t end = true_us + us; true_us < end;) {
        count_wrap();
        true_us++;
        if (registers[CR1] && registers[SMCR] == 0 && ++tick_phase % tick_us == 0) tick();
        if (FAMILY != F1) run_tim3_for_a_microsecond();
        timer_take_interrupt();
    }
}

void wait_for_interrupt(void)
{
    assert(are_interrupts_masked);
    while (!is_raised()) timer_run(1);
}

bool is_timer_address(uint32_t address) { return address - TIM2 < 2 * TIM3; }

uint32_t timer_get(uint32_t address)
{
    if (address == TIM2 + CNT) timer_run(1);
    uint32_t value = registers[address - TIM2];
    if (address == TIM2 + TIM3 + CNT) count_wrap();
    return value;
}

/* A counter of 32 bits begins a second before it wraps. */
static void load_prescaler(void)
{
    assert(registers[PSC] <= 0xFFFF);
    tick_us = (registers[PSC] + 1) / (TIMER_HZ / SECOND);
    registers[CNT] = FAMILY == F1 ? 0 : (uint32_t)-SECOND;
}

void timer_put(uint32_t address, uint32_t value)
{
    uint32_t at = address - TIM2;
    if (at >= TIM3 && is_tim3_clock_off) return;
    if (at >= TIM3) timer_run(tim3_write_us);
    if (at == CCR3 && (registers[CCMR2] & OC3PE)) return; /* it waits in a buffer until the counter wraps */
    if (at == CCMR1 && (registers[CCER] & CC2E)) value = (value & ~CC2S) | (registers[CCMR1] & CC2S);
    if (at == SR) registers[at] &= value;
    else if (at == EGR) load_prescaler();
    else if (at == TIM3 + EGR) upper_prescaler = registers[TIM3 + PSC];
    else registers[at] = value;
    if (at == CCMR1 && value >> 12 != LOW_AT_MATCH) is_output_on = value >> 12 == HIGH && !(value & CC2S);
    update_pins();
}

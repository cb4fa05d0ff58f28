/* Tests the pins of the port for STM32 on TIM3. */
#include <assert.h>

#include "stm32_test.h"

enum { TIM3 = 0x40000400, PINS = 4, LEASE_US = 50 * MS, EARLY_US = 300 };

static void (*const drive_until[PINS])(uint64_t) = {quoring_stm32_drive_pin1_until, quoring_stm32_drive_pin2_until,
                                                    quoring_stm32_drive_pin3_until, quoring_stm32_drive_pin4_until};

static void run_until(uint64_t time_us)
{
    uint64_t now_us = quoring_stm32_now_us();
    if (now_us < time_us) timer_run(time_us - now_us);
}

static void no_pin_goes_on(void)
{
    for (int pin = 0; pin < PINS; pin++) {
        drive_until[pin](UINT64_MAX);
        assert(!are_pins_on[pin]);
    }
}

static void each_pin_ends_at_its_own_time_while_interrupts_are_off(void)
{
    uint32_t mask = mask_interrupts();
    uint64_t begin_us = quoring_stm32_now_us();
    for (int pin = 0; pin < PINS; pin++) drive_until[pin](begin_us + (pin + 1) * LEASE_US);
    for (int ending = 0; ending < PINS; ending++) {
        run_until(begin_us + (ending + 1) * LEASE_US - EARLY_US);
        for (int pin = 0; pin < PINS; pin++) assert(are_pins_on[pin] == (pin >= ending));
        timer_run(EARLY_US);
        assert(!are_pins_on[ending] && !is_output_on);
    }
    restore_interrupts(mask);
}

/* A stall between the reading and the last write lets the counter pass the match. */
static void no_pin_is_late_whose_end_is_near(uint32_t stall_us)
{
    tim3_write_us = stall_us;
    for (uint64_t us = 0; us < 1000; us++) {
        uint64_t end_us = quoring_stm32_now_us() + us;
        drive_until[us % PINS](end_us);
        run_until(end_us);
        assert(!are_pins_on[us % PINS]);
    }
    tim3_write_us = 0;
}

/* The counter wraps in one of the two rounds. */
static void a_pin_stays_on_for_six_seconds_at_most(void)
{
    for (int pin = 0; pin < 2; pin++) {
        drive_until[pin](UINT64_MAX);
        drive_until[pin + 2](UINT64_MAX);
        timer_run(6 * SECOND - EARLY_US);
        drive_until[pin + 2](0);
        assert(are_pins_on[pin] && !are_pins_on[pin + 2]);
        timer_run(EARLY_US);
        assert(!are_pins_on[pin]);
    }
}

void test_pins(void)
{
    no_pin_goes_on();
    if (FAMILY == F1) {
        assert(is_refusal(quoring_stm32_pins(TIMER_HZ), QUORING_E_FEATURE, "only one timed pin"));
        no_pin_goes_on();
        return;
    }
    assert(is_refusal(quoring_stm32_pins(TIMER_HZ + 1), QUORING_E_ARGUMENT, "megahertz"));
    is_tim3_clock_off = true;
    assert(is_refusal(quoring_stm32_pins(TIMER_HZ), QUORING_E_CLOCK_STOOD, "clock of TIM3"));
    is_tim3_clock_off = false;
    no_pin_goes_on();
    hal_init_timer(TIM3);
    hal_take_tick(TIM3, true);
    assert(is_refusal(quoring_stm32_pins(TIMER_HZ), QUORING_E_CLOCK_STOOD, "time base") && hal_has_tick(TIM3));
    no_pin_goes_on();
    hal_take_tick(TIM3, false);
    assert(quoring_stm32_pins(TIMER_HZ) == QUORING_OK);
    each_pin_ends_at_its_own_time_while_interrupts_are_off();
    no_pin_is_late_whose_end_is_near(0);
    no_pin_is_late_whose_end_is_near(150);
    a_pin_stays_on_for_six_seconds_at_most();
}

/* What the models of both kinds of CAN controller share, above all their interrupts. */
#include <assert.h>

#include "stm32_test.h"

#define NVIC_ISER 0xE000E100u
#define NVIC_ISPR 0xE000E200u
#define NVIC_ICPR 0xE000E280u

enum { LONGEST_FRAME_BITS = 160 };

uint64_t can_silent_us[2];
bool is_can_clock_off[2];

static uint32_t enabled[3], pending[3];
static bool is_in_handler;

uint32_t can_frame_us(int bus) { return LONGEST_FRAME_BITS * can_nominal_bit(bus).length / (CAN_HZ / SECOND); }

bool is_nvic_address(uint32_t address)
{
    return address - NVIC_ISER < sizeof enabled || address - NVIC_ISPR < sizeof pending || address == NVIC_ICPR;
}

uint32_t nvic_get(uint32_t address) { return (address < NVIC_ISPR ? enabled : pending)[address % 16 / 4]; }

void nvic_put(uint32_t address, uint32_t bits)
{
    bool is_of_timer = address % 16 == 0 && bits == 1u << TIM2_INTERRUPT;
    assert(is_of_timer || address != NVIC_ICPR);
    if (address < NVIC_ISPR) enabled[address % 16 / 4] |= bits;
    else if (is_of_timer) timer_set_pending(address == NVIC_ISPR);
    else pending[address % 16 / 4] |= bits;
}

static bool is_raised(int bus)
{
    int number = can_raised_interrupt(bus);
    assert(number == 0 || (enabled[number / 32] >> number % 32 & 1));
    return number != 0;
}

void run_can_handler(void)
{
    if (are_interrupts_masked || is_in_handler) return;
    is_in_handler = true;
    for (int word = 0; word < 3; word++) pending[word] &= ~enabled[word];
    for (int runs = 0; runs == 0 || is_raised(0) || is_raised(1); runs++) {
        assert(runs < 2); /* otherwise the handler leaves a cause as it is */
        run_handler(quoring_stm32_can_interrupt, hal_can_interrupt);
    }
    is_in_handler = false;
}

void take_pending_can_interrupts(void)
{
    if (pending[0] || pending[1] || pending[2]) run_can_handler();
}

void take_can_interrupts(void)
{
    if (is_raised(0) || is_raised(1)) run_can_handler();
}

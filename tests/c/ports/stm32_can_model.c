/* What the models of both kinds of CAN controller share, above all their interrupts. */
#include <assert.h>

#include "stm32_test.h"

#define NVIC_ISER 0xE000E100u
#define NVIC_ISPR 0xE000E200u
#define NVIC_ICPR 0xE000E280u

enum { LONGEST_FRAME_BITS = 160 };
enum { CAN = FAMILY == H7 ? 0x4000A000 : 0x40006400, CAN_SIZE = 0x400 };
enum { IR = 0x50, IE = 0x54, RXF0S = FAMILY == H7 ? 0xA4 : 0x90, TSR = 8, RF0R = 0x0C, IER = 0x14 };

uint64_t can_silent_us[2];
bool is_can_clock_off[2];
condition_t can_condition;
unsigned can_interrupts;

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

static bool meets_condition(int bus)
{
    uint32_t can = CAN + bus * CAN_SIZE;
    bool has_frame = HAS_FDCAN ? get(can + RXF0S) & 0x7F : get(can + RF0R) & 3;
    uint32_t flags = HAS_FDCAN ? get(can + IR) : ((get(can + TSR) & 0x010101) != 0) | (uint32_t)has_frame << 1;
    switch (can_condition) {
    case ANY_FLAG: return flags;
    case ENABLED_FLAG: return flags & get(can + (HAS_FDCAN ? IE : IER));
    case RECEIVE_FLAG: return flags & (HAS_FDCAN ? 1 : 2);
    case RECEIVE_FIFO: return has_frame;
    case RAISED_LINE: return is_raised(bus); /* as SYSCFG_ITLINE21 of the G0 shows it */
    default: return true;
    }
}

static void call_port(void)
{
    if (meets_condition(0) || meets_condition(BUSES - 1)) quoring_stm32_can_interrupt();
}

void run_can_handler(void)
{
    if (are_interrupts_masked || is_in_handler) return;
    is_in_handler = true;
    for (int word = 0; word < 3; word++) pending[word] &= ~enabled[word];
    for (int runs = 0; runs == 0 || is_raised(0) || is_raised(1); runs++) {
        assert(runs < 2); /* otherwise the handler leaves a cause as it is */
        can_interrupts++;
        run_handler(call_port, hal_can_interrupt);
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

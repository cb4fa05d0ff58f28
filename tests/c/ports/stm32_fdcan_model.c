/* The model's FDCAN. */
#include <assert.h>
#include <string.h>

#include "stm32_test.h"

#if defined(QUORING_STM32G0) || defined(QUORING_STM32G4) || defined(QUORING_STM32H7)

#define ON_H7(h7, others) (FAMILY == H7 ? (h7) : (others))

enum { CAN = ON_H7(0x4000A000, 0x40006400), RAM = ON_H7(0x4000AC00, FAMILY == G0 ? 0x4000B400 : 0x4000A400) };
enum { DBTP = 0x0C, CCCR = 0x18, TIMING = 0x1C, PSR = 0x44, IR = 0x50, IE = 0x54, ILE = 0x5C, GFC = 0x80 };
enum { RXF0S = ON_H7(0xA4, 0x90), RXF0A = RXF0S + 4, TXFQS = 0xC4, TXBRP = ON_H7(0xCC, 0xC8), TXBAR = ON_H7(0xD0, 0xCC) };
enum { INIT = 1, CCE = 2, FDOE = 1 << 8, BUS_OFF = 1 << 7, IR_BUS_OFF = ON_H7(1 << 25, 1 << 19) };
enum { SLOTS = 3, ELEMENT_WORDS = 18 };

static uint32_t registers[0x400];
static uint32_t ram[ON_H7(QUORING_STM32_CAN_WORDS, 0x350 / 4)];
static uint32_t requested, sent, stored, acknowledged; /* counts of frames */

/* Returns a part of the memory, whose offset is in a register of the H7, and otherwise fixed. */
static uint32_t *part(uint32_t h7_register, uint32_t fixed) { return ram + ON_H7(registers[h7_register] & 0xFFFF, fixed) / 4; }

static void interrupt(uint32_t cause)
{
    registers[IR] |= cause;
    if ((registers[IE] & cause) && (registers[ILE] & 1)) quoring_stm32_can_interrupt();
    assert((registers[IR] & registers[IE]) == 0);
}

static bool is_accepted(uint32_t identifier)
{
    if (identifier & 1 << 30) {
        const uint32_t *filter = part(0x88, 0x70);
        bool is_active = ON_H7(registers[0x88] >> 16, registers[GFC] >> 24) && filter[0] >> 29 == 1 && filter[1] >> 30 == 2;
        return (is_active && ((identifier ^ filter[0]) & filter[1] & 0x1FFFFFFF) == 0) || (registers[GFC] & 0x0C) == 0;
    }
    uint32_t filter = *part(0x84, 0);
    bool is_active = (registers[ON_H7(0x84, GFC)] >> 16 & 31) && filter >> 27 == 0x11;
    return (is_active && ((identifier >> 18 ^ filter >> 16) & filter & 0x7FF) == 0) || (registers[GFC] & 0x30) == 0;
}

unsigned can_run_bus(void)
{
    if (registers[CCCR] & INIT) return 0;
    unsigned frames = requested - sent;
    registers[PSR] = 0;
    while (sent != requested) {
        const uint32_t *element = part(0xC0, 0x278) + sent++ % SLOTS * ELEMENT_WORDS;
        assert(!(element[1] & 1 << 21) || (registers[CCCR] & FDOE));
        if (!is_accepted(element[0])) continue;
        memcpy(part(0xA0, 0xB0) + stored++ % SLOTS * ELEMENT_WORDS, element, 4 * ELEMENT_WORDS);
        interrupt(1);
    }
    return frames;
}

void can_fail_bus(void)
{
    registers[CCCR] |= INIT;
    registers[PSR] = BUS_OFF;
    interrupt(IR_BUS_OFF);
}

bit_t can_nominal_bit(void)
{
    uint32_t value = registers[TIMING];
    return bit_of(value >> 16 & 511, value >> 8 & 255, value & 127);
}

bit_t can_data_bit(void) { return bit_of(registers[DBTP] >> 16 & 31, registers[DBTP] >> 8 & 31, registers[DBTP] >> 4 & 15); }

bool is_can_address(uint32_t address) { return address - CAN < 0x400 || address - RAM < sizeof ram; }

static uint32_t pending(void)
{
    uint32_t slots = 0;
    for (uint32_t frame = sent; frame != requested; frame++) slots |= 1u << frame % SLOTS;
    return slots;
}

uint32_t can_get(uint32_t address)
{
    if (address >= RAM) return ram[(address - RAM) / 4];
    if (address == CAN + TXBRP) return pending();
    if (address == CAN + RXF0S) return acknowledged % SLOTS << 8 | (stored - acknowledged);
    if (address == CAN + TXFQS) return requested % SLOTS << 16 | (requested - sent == SLOTS) << 21;
    return registers[address - CAN];
}

void can_put(uint32_t address, uint32_t value)
{
    uint32_t at = address - CAN;
    bool is_open = (registers[CCCR] & (INIT | CCE)) == (INIT | CCE);
    if (at == TIMING || at == DBTP || at == GFC) assert(is_open);
    if (address >= RAM) ram[(address - RAM) / 4] = value;
    else if (at == CCCR && !is_open) registers[at] = (registers[at] & ~3u) | (value & (registers[at] & INIT ? 3 : INIT));
    else if (at == IR) registers[at] &= ~value;
    else if (at == RXF0A) acknowledged += value == acknowledged % SLOTS;
    else if (at == TXBAR) requested += value == 1u << requested % SLOTS;
    else registers[at] = value;
    if (registers[CCCR] & CCE) requested = sent = stored = acknowledged = 0;
}

#endif

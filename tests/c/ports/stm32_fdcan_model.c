/* The model's two FDCAN, and the memory that they share. */
#include <assert.h>
#include <string.h>

#include "stm32_test.h"

#if defined(QUORING_STM32G0) || defined(QUORING_STM32G4) || defined(QUORING_STM32H7)

#define ON_H7(h7, others) (FAMILY == H7 ? (h7) : (others))

enum { CAN = ON_H7(0x4000A000, 0x40006400), RAM = ON_H7(0x4000AC00, FAMILY == G0 ? 0x4000B400 : 0x4000A400) };
enum { SIZE = 0x400, RAM_SIZE = ON_H7(4 * QUORING_STM32_CAN_WORDS, 0x350) }; /* for each controller */
enum { DBTP = 0x0C, CCCR = 0x18, TIMING = 0x1C, PSR = 0x44, IR = 0x50, IE = 0x54, ILS = 0x58, ILE = 0x5C, GFC = 0x80 };
enum { RXF0S = ON_H7(0xA4, 0x90), RXF0A = RXF0S + 4, TXFQS = 0xC4, TXBRP = ON_H7(0xCC, 0xC8), TXBAR = ON_H7(0xD0, 0xCC) };
enum { INIT = 1, CCE = 2, FDOE = 1 << 8, BUS_OFF = 1 << 7, IR_RECEIVED = 1, IR_BUS_OFF = ON_H7(1 << 25, 1 << 19) };
enum { IR_SENT = ON_H7(1 << 9, 1 << 7), TXBTIE = ON_H7(0xE0, 0xDC) };
enum { MON = 1 << 5, DAR = 1 << 6, SLOTS = 3, ELEMENT_WORDS = 18 };

typedef struct {
    uint32_t registers[SIZE];
    uint32_t requested, sent, stored, acknowledged; /* counts of frames */
} model_t;

static model_t models[2];
static uint32_t ram[BUSES * RAM_SIZE / 4];

/* Returns a part of the memory, whose offset is in a register of the H7, and otherwise fixed. */
static uint32_t *part(int bus, uint32_t h7_register, uint32_t fixed)
{
    return ram + ON_H7(models[bus].registers[h7_register] & 0xFFFF, bus * RAM_SIZE + fixed) / 4;
}

static void interrupt(int bus, uint32_t cause)
{
    models[bus].registers[IR] |= cause;
    take_can_interrupts();
}

int can_raised_interrupt(int bus)
{
    const uint32_t *registers = models[bus].registers;
    if (!(registers[IR] & registers[IE] & ~registers[ILS]) || !(registers[ILE] & 1)) return 0;
    return ON_H7(19 + bus, FAMILY == G4 && bus == 1 ? 86 : 21);
}

static bool is_accepted(int bus, uint32_t identifier)
{
    const uint32_t *registers = models[bus].registers;
    if (identifier & 1 << 30) {
        const uint32_t *filter = part(bus, 0x88, 0x70);
        bool is_active = ON_H7(registers[0x88] >> 16, registers[GFC] >> 24) && filter[0] >> 29 == 1 && filter[1] >> 30 == 2;
        return (is_active && ((identifier ^ filter[0]) & filter[1] & 0x1FFFFFFF) == 0) || (registers[GFC] & 0x0C) == 0;
    }
    uint32_t filter = *part(bus, 0x84, 0);
    bool is_active = (registers[ON_H7(0x84, GFC)] >> 16 & 31) && filter >> 27 == 0x11;
    return (is_active && ((identifier >> 18 ^ filter >> 16) & filter & 0x7FF) == 0) || (registers[GFC] & 0x30) == 0;
}

static void receive(int bus, const uint32_t *element)
{
    model_t *can = &models[bus];
    if (!is_accepted(bus, element[0]) || can->stored - can->acknowledged == SLOTS) return;
    memcpy(part(bus, 0xA0, 0xB0) + can->stored++ % SLOTS * ELEMENT_WORDS, element, 4 * ELEMENT_WORDS);
    interrupt(bus, IR_RECEIVED);
}

void can_deliver(int bus, uint32_t id) { receive(bus, (uint32_t[ELEMENT_WORDS]){id << 18}); }

unsigned can_run_bus(int bus)
{
    model_t *can = &models[bus];
    if (can->registers[CCCR] & INIT) return 0;
    assert(!(can->registers[CCCR] & (MON | DAR)));
    unsigned frames = can->requested - can->sent;
    can->registers[PSR] = 0;
    while (can->sent != can->requested) {
        const uint32_t *element = part(bus, 0xC0, 0x278) + can->sent++ % SLOTS * ELEMENT_WORDS;
        assert(!(element[1] & 1 << 21) || (can->registers[CCCR] & FDOE));
        if (can->registers[TXBTIE]) interrupt(bus, IR_SENT);
        receive(bus, element);
    }
    return frames;
}

void can_fail_bus(int bus)
{
    models[bus].registers[CCCR] |= INIT;
    models[bus].registers[PSR] = BUS_OFF;
    interrupt(bus, IR_BUS_OFF);
}

bit_t can_nominal_bit(int bus)
{
    uint32_t value = models[bus].registers[TIMING];
    return bit_of(value >> 16 & 511, value >> 8 & 255, value & 127);
}

bit_t can_data_bit(int bus)
{
    uint32_t value = models[bus].registers[DBTP];
    return bit_of(value >> 16 & 31, value >> 8 & 31, value >> 4 & 15);
}

bool is_can_address(uint32_t address) { return address - CAN < ON_H7(2, BUSES) * SIZE || address - RAM < sizeof ram; }

static uint32_t pending(const model_t *can)
{
    uint32_t slots = 0;
    for (uint32_t frame = can->sent; frame != can->requested; frame++) slots |= 1u << frame % SLOTS;
    return slots;
}

uint32_t can_get(uint32_t address)
{
    if (address >= RAM) return ram[(address - RAM) / 4];
    const model_t *can = &models[(address - CAN) / SIZE];
    uint32_t at = address % SIZE;
    if (at == TXBRP) return pending(can);
    if (at == RXF0S) return can->acknowledged % SLOTS << 8 | (can->stored - can->acknowledged);
    if (at == TXFQS) return can->requested % SLOTS << 16 | (can->requested - can->sent == SLOTS) << 21;
    return can->registers[at];
}

/* The program waits while the controller finishes a frame that it has begun. */
static void write_mode(int bus, uint32_t value)
{
    uint32_t *mode = &models[bus].registers[CCCR];
    if ((value & ~*mode & INIT) && pending(&models[bus])) {
        timer_run(can_frame_us(bus));
        can_silent_us[bus] = true_us;
    }
    *mode = (*mode & ~3u) | (value & (*mode & INIT ? INIT | CCE : INIT));
}

void can_put(uint32_t address, uint32_t value)
{
    if (address >= RAM) {
        ram[(address - RAM) / 4] = value;
        return;
    }
    int bus = (address - CAN) / SIZE;
    model_t *can = &models[bus];
    uint32_t at = address % SIZE;
    bool is_open = (can->registers[CCCR] & (INIT | CCE)) == (INIT | CCE);
    if (at == TIMING || at == DBTP || at == GFC) assert(is_open);
    if (at == RXF0A) assert(are_interrupts_masked); /* a handler with a higher priority could empty the FIFO */
    if (at == CCCR && !is_open) write_mode(bus, value);
    else if (at == IR) can->registers[at] &= ~value;
    else if (at == RXF0A) can->acknowledged += value == can->acknowledged % SLOTS;
    else if (at == TXBAR) can->requested += value == 1u << can->requested % SLOTS;
    else can->registers[at] = value;
    if (can->registers[CCCR] & CCE) can->requested = can->sent = can->stored = can->acknowledged = 0;
}

#endif

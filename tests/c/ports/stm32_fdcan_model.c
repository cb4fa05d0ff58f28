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
enum { RXF1S = ON_H7(0xB4, 0x98), RXF1A = RXF1S + 4, RXF1C = 0xB0, RXESC = 0xBC, IR_RECEIVED_1 = ON_H7(1 << 4, 1 << 3) };
enum { REJECTED = -1, MON = 1 << 5, DAR = 1 << 6, SLOTS = 3, ELEMENT_WORDS = 18 };

typedef struct {
    uint32_t registers[SIZE];
    uint32_t requested, sent, stored[2], acknowledged[2]; /* counts of frames */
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

/* The first filter that matches chooses the FIFO. */
static int fifo_for(int bus, uint32_t identifier)
{
    const uint32_t *registers = models[bus].registers;
    if (identifier & 1 << 30) {
        const uint32_t *filter = part(bus, 0x88, 0x70);
        for (uint32_t left = ON_H7(registers[0x88] >> 16, registers[GFC] >> 24); left > 0; left--, filter += 2) {
            uint32_t fifo = (filter[0] >> 29) - 1;
            if (fifo < 2 && filter[1] >> 30 == 2 && ((identifier ^ filter[0]) & filter[1] & 0x1FFFFFFF) == 0) return fifo;
        }
        return registers[GFC] & 0x0C ? REJECTED : 0;
    }
    const uint32_t *filter = part(bus, 0x84, 0);
    for (uint32_t left = registers[ON_H7(0x84, GFC)] >> 16 & 31; left > 0; left--, filter++) {
        uint32_t fifo = (*filter >> 27) - 0x11;
        if (fifo < 2 && ((identifier >> 18 ^ *filter >> 16) & *filter & 0x7FF) == 0) return fifo;
    }
    return registers[GFC] & 0x30 ? REJECTED : 0;
}

static uint32_t slots_of(const model_t *can, int fifo) { return FAMILY == H7 && fifo ? can->registers[RXF1C] >> 16 & 127 : SLOTS; }

static uint32_t status_of(const model_t *can, int fifo)
{
    uint32_t fill = can->stored[fifo] - can->acknowledged[fifo];
    return fill ? can->acknowledged[fifo] % slots_of(can, fifo) << 8 | fill : 0;
}

/* In the overwrite mode, no flag shows a loss, and the next frame is already being written over the
 * oldest one of a full FIFO. */
static void receive(int bus, const uint32_t *element)
{
    model_t *can = &models[bus];
    int fifo = fifo_for(bus, element[0]);
    if (fifo == REJECTED) return;
    uint32_t slots = slots_of(can, fifo), *elements = fifo ? part(bus, RXF1C, 0x188) : part(bus, 0xA0, 0xB0);
    bool overwrites = fifo && ON_H7(can->registers[RXF1C] >> 31, can->registers[GFC] >> 8 & 1);
    assert(FAMILY != H7 || (can->registers[RXESC] >> 4 * fifo & 7) == 7);
    assert(elements + slots * ELEMENT_WORDS <= ram + (bus + 1) * RAM_SIZE / 4);
    if (can->stored[fifo] - can->acknowledged[fifo] == slots) {
        if (!overwrites) return;
        can->acknowledged[fifo]++;
    }
    memcpy(elements + can->stored[fifo]++ % slots * ELEMENT_WORDS, element, 4 * ELEMENT_WORDS);
    if (overwrites && can->stored[fifo] - can->acknowledged[fifo] == slots) elements[can->stored[fifo] % slots * ELEMENT_WORDS] = 0;
    interrupt(bus, fifo ? IR_RECEIVED_1 : IR_RECEIVED);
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
    if (at == RXF0S || at == RXF1S) return status_of(can, at == RXF1S);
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
    if (at == TIMING || at == DBTP || at == GFC || (FAMILY == H7 && (at == RXF1C || at == RXESC))) assert(is_open);
    if (at == RXF0A || at == RXF1A) assert(are_interrupts_masked); /* a handler with a higher priority could empty the FIFO */
    if (at == CCCR && !is_open) write_mode(bus, value);
    else if (at == IR) can->registers[at] &= ~value;
    else if (at == RXF0A) can->acknowledged[0] += value == status_of(can, 0) >> 8;
    else if (at == RXF1A) can->acknowledged[1] += value == status_of(can, 1) >> 8;
    else if (at == TXBAR) can->requested += value == 1u << can->requested % SLOTS;
    else can->registers[at] = value;
    if (can->registers[CCCR] & CCE) can->requested = can->sent = 0;
    for (int fifo = 0; fifo < 2 && (can->registers[CCCR] & CCE); fifo++) can->stored[fifo] = can->acknowledged[fifo] = 0;
}

#endif

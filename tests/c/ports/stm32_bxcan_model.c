/* The model's two bxCAN. The first has the filters of both. */
#include <assert.h>
#include <string.h>

#include "stm32_test.h"

#if defined(QUORING_STM32F1) || defined(QUORING_STM32F4) || defined(QUORING_STM32L4)

enum { CAN = 0x40006400, SIZE = 0x400, MCR = 0, MSR = 4, TSR = 8, RF0R = 0x0C, IER = 0x14, ESR = 0x18, BTR = 0x1C };
enum { TX = 0x180, RX = 0x1B0, FMR = 0x200, FS1R = 0x20C, FA1R = 0x21C, F0R1 = 0x240, F0R2 = 0x244 };
enum { NART = 1 << 4, MAILBOXES = 3, MAILBOX = 16, BANKS = 28 };
enum { INRQ = 1, TXFP = 1 << 2, ABOM = 1 << 6, BOFF = 1 << 2, TXRQ = 1, RFOM = 1 << 5, TMEIE = 1, FMPIE0 = 2, FINIT = 1 };

typedef struct {
    uint32_t registers[SIZE];
    uint32_t order[MAILBOXES]; /* the numbers of the full mailboxes, the oldest first */
    unsigned waiting;
    uint32_t fifo[MAILBOXES][MAILBOX];
    unsigned stored, released; /* counts of frames */
    bool has_sent;
} model_t;

/* A boot loader has given all filter banks to the first controller. */
static model_t models[2] = {{.registers[FMR] = BANKS << 8 | FINIT}};

static uint32_t *mailbox(model_t *can, uint32_t number) { return &can->registers[TX + MAILBOX * number]; }

static void release(model_t *can, unsigned place)
{
    *mailbox(can, can->order[place]) &= ~(uint32_t)TXRQ;
    memmove(can->order + place, can->order + place + 1, (--can->waiting - place) * sizeof *can->order);
}

static bool is_accepted(int bus, uint32_t identifier)
{
    const uint32_t *filters = models[0].registers;
    if (filters[FMR] & FINIT) return false;
    for (uint32_t bank = 0; bank < BANKS; bank++) {
        bool is_own = (bank >= (filters[FMR] >> 8 & 63)) == bus;
        bool is_active = (filters[FA1R] & filters[FS1R]) >> bank & 1;
        if (is_own && is_active && ((identifier ^ filters[F0R1 + 8 * bank]) & filters[F0R2 + 8 * bank]) == 0) return true;
    }
    return false;
}

static void receive(int bus, const uint32_t *frame)
{
    model_t *can = &models[bus];
    if (is_accepted(bus, frame[0]) && can->stored - can->released < MAILBOXES) {
        memcpy(can->fifo[can->stored++ % MAILBOXES], frame, sizeof *can->fifo);
    }
}

void can_deliver(int bus, uint32_t id)
{
    receive(bus, (uint32_t[MAILBOX]){id << 21});
    take_can_interrupts();
}

unsigned can_run_bus(int bus)
{
    model_t *can = &models[bus];
    if (can->registers[MCR] & ABOM) can->registers[ESR] = 0;
    if ((can->registers[MCR] & INRQ) || can->registers[ESR]) return 0;
    unsigned frames = can->waiting;
    while (can->waiting > 0) {
        assert((can->registers[MCR] & (TXFP | NART)) == TXFP);
        assert(can->registers[BTR] >> 30 == 0); /* the modes for tests */
        const uint32_t *frame = mailbox(can, can->order[0]);
        release(can, 0);
        can->has_sent = true;
        take_can_interrupts();
        receive(bus, frame);
        take_can_interrupts();
    }
    return frames;
}

void can_fail_bus(int bus) { models[bus].registers[ESR] = BOFF; }

int can_raised_interrupt(int bus)
{
    const model_t *can = &models[bus];
    int first = bus == 0 ? 19 : FAMILY == L4 ? 86 : 63;
    if (can->has_sent && (can->registers[IER] & TMEIE)) return first;
    return can->stored != can->released && (can->registers[IER] & FMPIE0) ? first + 1 : 0;
}

bit_t can_nominal_bit(int bus)
{
    uint32_t value = models[bus].registers[BTR];
    uint32_t jump = value >> 24 & 63; /* SJW has two bits, and the next four are reserved */
    assert(jump <= 3 && jump <= (value >> 20 & 7));
    return bit_of(value & 1023, value >> 16 & 15, value >> 20 & 7);
}

bit_t can_data_bit(int bus) { return can_nominal_bit(bus); }

bool is_can_address(uint32_t address) { return address - CAN < BUSES * SIZE; }

static uint32_t empty_mailboxes(model_t *can)
{
    uint32_t empty = 0;
    for (uint32_t number = 0; number < MAILBOXES; number++) empty |= (~*mailbox(can, number) & TXRQ) << number;
    return empty;
}

uint32_t can_get(uint32_t address)
{
    int bus = (address - CAN) / SIZE;
    model_t *can = &models[bus];
    uint32_t at = address % SIZE;
    if (is_can_clock_off[bus]) return 0;
    if (at == MSR) return can->registers[MCR] & 3;
    if (at == TSR) return empty_mailboxes(can) << 26 | can->has_sent;
    if (at == RF0R) return can->stored - can->released;
    if (at - RX < MAILBOX) assert(are_interrupts_masked); /* a handler with a higher priority could take it too */
    if (at - RX < MAILBOX) return can->fifo[can->released % MAILBOXES][at - RX];
    return can->registers[at];
}

/* The controller finishes a frame that it has begun, but the program does not wait for that. */
static void write_status(int bus, uint32_t requests)
{
    model_t *can = &models[bus];
    if (requests & 1) can->has_sent = false;
    for (unsigned place = can->waiting; place-- > 0;) {
        if (!(requests >> (8 * can->order[place] + 7) & 1)) continue;
        release(can, place);
        can_silent_us[bus] = true_us + can_frame_us(bus);
    }
}

static void write_mailbox(model_t *can, uint32_t at, uint32_t value)
{
    uint32_t number = (at - TX) / MAILBOX;
    assert(empty_mailboxes(can) >> number & 1);
    can->registers[at] = value;
    if (*mailbox(can, number) & TXRQ) can->order[can->waiting++] = number;
}

void can_put(uint32_t address, uint32_t value)
{
    int bus = (address - CAN) / SIZE;
    model_t *can = &models[bus];
    uint32_t at = address % SIZE;
    if (is_can_clock_off[bus]) return;
    assert(bus == 0 || at < FMR);
    if (at == BTR) assert(can->registers[MCR] & INRQ);
    if (at == TSR) write_status(bus, value);
    else if (at == RF0R) can->released += (value & RFOM) != 0;
    else if (at - TX < MAILBOXES * MAILBOX) write_mailbox(can, at, value);
    else can->registers[at] = value;
}

#endif

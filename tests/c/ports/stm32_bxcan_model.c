/* The model's two bxCAN. The first has the filters of both. */
#include <assert.h>
#include <string.h>

#include "stm32_test.h"

#if defined(QUORING_STM32F1) || defined(QUORING_STM32F4) || defined(QUORING_STM32L4)

enum { CAN = 0x40006400, SIZE = 0x400, MCR = 0, MSR = 4, TSR = 8, RF0R = 0x0C, IER = 0x14, ESR = 0x18, BTR = 0x1C };
enum { TX = 0x180, RX = 0x1B0, FMR = 0x200, FS1R = 0x20C, FA1R = 0x21C, F0R1 = 0x240, F0R2 = 0x244 };
enum { NART = 1 << 4, MAILBOXES = 3, MAILBOX = 16, BANKS = 28 };
enum { INRQ = 1, TXFP = 1 << 2, ABOM = 1 << 6, BOFF = 1 << 2, TXRQ = 1, RFOM = 1 << 5, TMEIE = 1, FMPIE0 = 2, FINIT = 1 };
enum { RF1R = 0x10, FM1R = 0x204, FFA1R = 0x214, RFLM = 1 << 3, FOVR = 1 << 4, FMPIE1 = 1 << 4, REJECTED = -1 };

typedef struct {
    uint32_t frames[MAILBOXES][MAILBOX];
    unsigned stored, released; /* counts of frames */
    bool has_overrun;
} fifo_t;

typedef struct {
    uint32_t registers[SIZE];
    uint32_t order[MAILBOXES]; /* the numbers of the full mailboxes, the oldest first */
    unsigned waiting;
    fifo_t fifos[2];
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

/* A bank of 16 bits has two masks, which see the upper 11 bits of the identifier, RTR and IDE. */
static bool matches_half(uint32_t identifier, uint32_t filter)
{
    uint32_t half = (identifier >> 16 & 0xFFE0) | (identifier & 2) << 3 | (identifier & 4) << 1;
    return ((half ^ filter) & filter >> 16) == 0;
}

/* 32 bits win against 16, then a list against a mask, and then the lower bank. */
static int fifo_for(int bus, uint32_t identifier)
{
    enum { LIST, MASK, HALVES };
    const uint32_t *filters = models[0].registers;
    if (filters[FMR] & FINIT) return REJECTED;
    for (uint32_t rank = 0; rank < 3 * BANKS; rank++) {
        uint32_t bank = rank % BANKS, first = filters[F0R1 + 8 * bank], second = filters[F0R2 + 8 * bank];
        bool is_own = (bank >= (filters[FMR] >> 8 & 63)) == bus;
        uint32_t kind = !(filters[FS1R] >> bank & 1) ? HALVES : filters[FM1R] >> bank & 1 ? LIST : MASK;
        bool matches = kind == LIST   ? identifier == first || identifier == second
                       : kind == MASK ? ((identifier ^ first) & second) == 0
                                      : matches_half(identifier, first) || matches_half(identifier, second);
        if (is_own && (filters[FA1R] >> bank & 1) && kind == rank / BANKS && matches) return filters[FFA1R] >> bank & 1;
    }
    return REJECTED;
}

/* Unless it is locked, a full FIFO replaces its last frame. */
static void receive(int bus, const uint32_t *frame)
{
    int number = fifo_for(bus, frame[0]);
    if (number == REJECTED) return;
    fifo_t *fifo = &models[bus].fifos[number];
    if (fifo->stored - fifo->released == MAILBOXES) {
        fifo->has_overrun = true;
        if (models[bus].registers[MCR] & RFLM) return;
        fifo->stored--;
    }
    memcpy(fifo->frames[fifo->stored++ % MAILBOXES], frame, sizeof *fifo->frames);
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
    if (can->fifos[0].stored != can->fifos[0].released && (can->registers[IER] & FMPIE0)) return first + 1;
    return can->fifos[1].stored != can->fifos[1].released && (can->registers[IER] & FMPIE1) ? first + 2 : 0;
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
    const fifo_t *fifo = &can->fifos[at == RF1R || at >= RX + MAILBOX];
    if (at == RF0R || at == RF1R) return (fifo->stored - fifo->released) | fifo->has_overrun * FOVR;
    if (at - RX < 2 * MAILBOX) assert(are_interrupts_masked); /* a handler with a higher priority could take it too */
    if (at - RX < 2 * MAILBOX) return fifo->frames[fifo->released % MAILBOXES][at % MAILBOX];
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

static void write_fifo(fifo_t *fifo, uint32_t requests)
{
    if (requests & FOVR) fifo->has_overrun = false;
    if ((requests & RFOM) && fifo->stored != fifo->released) fifo->released++;
}

void can_put(uint32_t address, uint32_t value)
{
    int bus = (address - CAN) / SIZE;
    model_t *can = &models[bus];
    uint32_t at = address % SIZE;
    if (is_can_clock_off[bus]) return;
    assert(bus == 0 || at < FMR);
    if (at == FM1R || at == FS1R || at == FFA1R) assert(can->registers[FMR] & FINIT);
    if (at == BTR) assert(can->registers[MCR] & INRQ);
    if (at == TSR) write_status(bus, value);
    else if (at == RF0R || at == RF1R) write_fifo(&can->fifos[at == RF1R], value);
    else if (at - TX < MAILBOXES * MAILBOX) write_mailbox(can, at, value);
    else can->registers[at] = value;
}

#endif

/* The model's bxCAN. */
#include <assert.h>
#include <string.h>

#include "stm32_test.h"

#if defined(QUORING_STM32F1) || defined(QUORING_STM32F4) || defined(QUORING_STM32L4)

enum { CAN = 0x40006400, MCR = 0, MSR = 4, TSR = 8, RF0R = 0x0C, IER = 0x14, ESR = 0x18, BTR = 0x1C };
enum { TX = 0x180, RX = 0x1B0, FA1R = 0x21C, F0R1 = 0x240, F0R2 = 0x244, MAILBOXES = 3, MAILBOX = 16 };
enum { INRQ = 1, TXFP = 1 << 2, ABOM = 1 << 6, BOFF = 1 << 2, TXRQ = 1, RFOM = 1 << 5, FMPIE0 = 2 };

static uint32_t registers[0x400];
static uint32_t order[MAILBOXES]; /* the numbers of the full mailboxes, the oldest first */
static unsigned waiting;

static uint32_t *mailbox(uint32_t number) { return &registers[TX + MAILBOX * number]; }

static void release(unsigned place)
{
    *mailbox(order[place]) &= ~(uint32_t)TXRQ;
    memmove(order + place, order + place + 1, (--waiting - place) * sizeof *order);
}

static void receive(const uint32_t *frame)
{
    bool is_accepted = (registers[FA1R] & 1) && ((frame[0] ^ registers[F0R1]) & registers[F0R2]) == 0;
    if (!is_accepted) return;
    memcpy(&registers[RX], frame, MAILBOX * sizeof *frame);
    registers[RF0R] = 1;
    if (registers[IER] & FMPIE0) quoring_stm32_can_interrupt();
    assert(registers[RF0R] == 0);
}

unsigned can_run_bus(void)
{
    if (registers[MCR] & ABOM) registers[ESR] = 0;
    if ((registers[MCR] & INRQ) || registers[ESR]) return 0;
    assert(registers[MCR] & TXFP);
    unsigned frames = waiting;
    while (waiting > 0) {
        const uint32_t *frame = mailbox(order[0]);
        release(0);
        receive(frame);
    }
    return frames;
}

void can_fail_bus(void) { registers[ESR] = BOFF; }

bit_t can_nominal_bit(void) { return bit_of(registers[BTR] & 1023, registers[BTR] >> 16 & 15, registers[BTR] >> 20 & 7); }
bit_t can_data_bit(void) { return can_nominal_bit(); }

bool is_can_address(uint32_t address) { return address - CAN < 0x400; }

static uint32_t empty_mailboxes(void)
{
    uint32_t empty = 0;
    for (uint32_t number = 0; number < MAILBOXES; number++) empty |= (~*mailbox(number) & TXRQ) << number;
    return empty;
}

uint32_t can_get(uint32_t address)
{
    if (address == CAN + MSR) return registers[MCR] & 3;
    if (address == CAN + TSR) return empty_mailboxes() << 26;
    return registers[address - CAN];
}

static void abort_frames(uint32_t requests)
{
    for (unsigned place = waiting; place-- > 0;) {
        if (requests >> (8 * order[place] + 7) & 1) release(place);
    }
}

static void write_mailbox(uint32_t at, uint32_t value)
{
    uint32_t number = (at - TX) / MAILBOX;
    assert(empty_mailboxes() >> number & 1);
    registers[at] = value;
    if (*mailbox(number) & TXRQ) order[waiting++] = number;
}

void can_put(uint32_t address, uint32_t value)
{
    uint32_t at = address - CAN;
    if (at == BTR) assert(registers[MCR] & INRQ);
    if (at == TSR) abort_frames(value);
    else if (at == RF0R) registers[at] = value & RFOM ? 0 : registers[at];
    else if (at - TX < MAILBOXES * MAILBOX) write_mailbox(at, value);
    else registers[at] = value;
}

#endif

/* The CRC unit of the model, with its clock, and other code that uses it. */
#include <assert.h>

#include "stm32_test.h"

enum { UNIT = FAMILY == H7 ? 0x58024C00 : 0x40023000, DR = 0x00, CR = 0x08, INIT = 0x10, POL = 0x14 };
enum { CLOCKS = FAMILY == H7 ? 0x580244E0 : FAMILY == G0 ? 0x40021038 : 0x40021048 };
enum { CLOCK = FAMILY == H7 ? 1 << 19 : 1 << 12, OTHER_CLOCKS = 0x101 };
enum { RESET = 1, SIZE_16 = 1 << 3, REV_IN_WORDS = 3 << 5, REV_OUT = 1 << 7 };

bool interrupts_use_crc;
unsigned crc_bytes;
unsigned most_masked_crc_bytes;

static struct {
    uint32_t clocks, control, initial, polynomial, sum;
    bool has_clock; /* it comes some cycles after its bit */
    unsigned masked_bytes;
} unit;

void reset_crc(void)
{
    unit.clocks = OTHER_CLOCKS;
    unit.has_clock = false;
    unit.control = 0;
    unit.initial = unit.sum = 0xFFFFFFFF;
    unit.polynomial = 0x04C11DB7;
    crc_bytes = most_masked_crc_bytes = unit.masked_bytes = 0;
}

bool is_crc_address(uint32_t address) { return FAMILY != F1 && FAMILY != F4 && (address == CLOCKS || address - UNIT < 0x400); }
bool is_crc_clock_on(void) { return unit.has_clock; }

/* Reverses the bits within each group of this many. */
static uint32_t reverse(uint32_t value, unsigned group)
{
    uint32_t reversed = 0;
    for (unsigned bit = 0; bit < 32; bit++) reversed |= (value >> bit & 1) << (bit ^ (group - 1));
    return reversed;
}

static unsigned width(void) { return (const unsigned[]){32, 16, 8, 7}[unit.control >> 3 & 3]; }

/* As on the H7, the whole word is reversed, so one byte survives only the reversal by bytes. */
static void take(uint32_t value, unsigned bytes)
{
    value = reverse(value, (const unsigned[]){1, 8, 16, 32}[unit.control >> 5 & 3]);
    for (unsigned bit = 8 * bytes; bit-- > 0;) {
        bool differs = (unit.sum >> (width() - 1) ^ value >> bit) & 1;
        unit.sum = (unit.sum << 1 ^ (differs ? unit.polynomial : 0)) & 0xFFFFFFFF >> (32 - width());
    }
}

static uint32_t read_register(uint32_t at)
{
    if (!unit.has_clock) return 0;
    if (at == DR) return unit.control & REV_OUT ? reverse(unit.sum, 32) >> (32 - width()) : unit.sum;
    assert(at == CR || at == INIT || at == POL);
    return at == CR ? unit.control : at == INIT ? unit.initial : unit.polynomial;
}

static void write_register(uint32_t at, uint32_t value, unsigned bytes)
{
    assert(at == DR || (bytes == 4 && (at == CR || at == INIT || at == POL)));
    if (!unit.has_clock) return;
    if (at == DR) take(value, bytes);
    if (at == POL) unit.polynomial = value;
    if (at == INIT) unit.initial = value;
    if (at == CR) unit.control = value & ~(uint32_t)RESET;
    if (at == INIT || (at == CR && (value & RESET))) unit.sum = unit.initial;
}

void hal_init_crc(void)
{
    unit.clocks |= CLOCK;
    unit.has_clock = true;
    write_register(POL, 0x1021, 4);
    write_register(CR, SIZE_16 | REV_IN_WORDS, 4);
    write_register(INIT, 0x1D0F, 4);
}

void hal_deinit_crc(void)
{
    unit.clocks &= ~(uint32_t)CLOCK;
    unit.has_clock = false;
}

uint32_t hal_calculate_crc(uint32_t word)
{
    write_register(CR, read_register(CR) | RESET, 4);
    write_register(DR, word, 4);
    return read_register(DR);
}

void crc_take_interrupt(void)
{
    if (are_interrupts_masked) return;
    unit.masked_bytes = 0;
    if (!interrupts_use_crc) return;
    hal_init_crc();
    hal_calculate_crc(crc_bytes);
}

uint32_t crc_get(uint32_t address)
{
    crc_take_interrupt();
    if (address != CLOCKS) return read_register(address - UNIT);
    unit.has_clock = unit.clocks & CLOCK;
    return unit.clocks;
}

void crc_put(uint32_t address, uint32_t value, unsigned bytes)
{
    crc_take_interrupt();
    if (address == CLOCKS) {
        assert(are_interrupts_masked && (value & OTHER_CLOCKS) == OTHER_CLOCKS);
        unit.clocks = value;
        return;
    }
    write_register(address - UNIT, value, bytes);
    if (address != UNIT + DR) return;
    crc_bytes += bytes;
    unit.masked_bytes += bytes;
    if (unit.masked_bytes > most_masked_crc_bytes) most_masked_crc_bytes = unit.masked_bytes;
}

void put_byte(uint32_t address, uint8_t value) { crc_put(address, value, 1); }

/* Tests the port for one family of STM32 on the model. */
#include "stm32_test.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "quoring_check_port.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* Where there are two banks without a gap, the log lies in both. */
static const chip_t chips[] = {
    {G0, 0x467, 128, 3 << 20, 0, false, 118, 10},   {G0, 0x467, 256, 1 << 20, 0, false, 124, 10},
    {G0, 0x467, 256, 3 << 20, 128, false, 124, 10}, {G0, 0x467, 512, 2 << 20, 256, true, 252, 10},
    {G4, 0x479, 512, 1 << 22, 0, false, 502, 10},   {G4, 0x469, 256, 1 << 22, 256, false, 374, 10},
    {G4, 0x469, 512, 1 << 22, 256, true, 252, 10},  {L4, 0x462, 512, 1 << 21, 0, false, 502, 10},
    {L4, 0x415, 1024, 0, 512, true, 508, 10},       {L4, 0x461, 512, 1 << 21, 256, false, 252, 10},
    {F4, 0x413, 512, 0, 0, false, 16, 240},         {F4, 0x419, 2048, 0, 1024, false, 896, 256},
    {H7, 0x450, 2048, 0, 1024, false, 768, 640},
};

static const chip_t unsupported[] = {
    {G4, 0x469, 512, 0, 0, false, 400, 40},
    {L4, 0x470, 2048, 1 << 22, 0, false, 400, 40},
    {F4, 0x419, 1024, 1 << 30, 0, false, 384, 640},
    {H7, 0x480, 2048, 0, 0, false, 1024, 640},
};

static quoring_flash_t flash;
static quoring_can_t can;
static uint32_t heard_id;

static uint64_t now_us(void *context)
{
    static uint64_t time_us;
    (void)context;
    return time_us += 10;
}

static size_t receive_nothing(void *context, void *frame, size_t size)
{
    (void)context, (void)frame, (void)size;
    return 0;
}

static int open_flash(uint32_t from_kib, uint32_t kib) { return quoring_stm32_flash(&flash, MEMORY + from_kib * KIB, kib * KIB); }

static int erase(uint32_t offset)
{
    int result;
    while ((result = flash.erase(NULL, offset)) == QUORING_BUSY) {}
    return result;
}

static void only_whole_pages_of_the_chip_are_taken(const chip_t *chip)
{
    assert(open_flash(chip->log_from_kib + 1, chip->log_kib) == QUORING_E_PAGE);
    assert(open_flash(chip->log_from_kib, chip->log_kib - 1) == QUORING_E_PAGE);
    assert(open_flash(0, chip->kib + 128) == QUORING_E_PAGE);
    assert(open_flash(chip->log_from_kib, 0) == QUORING_E_LOG_SPACE);
    assert(open_flash(chip->log_from_kib, chip->log_kib) == QUORING_OK);
}

static void the_flash_keeps_the_rules_of_the_header(void)
{
    char text[256];
    const quoring_config_t config = {.size = sizeof config, .now_us = now_us, .flash = flash, .link.receive = receive_nothing};
    int result = quoring_check_port(&config, 0, text, sizeof text);
    fputs(text, stderr);
    assert(result == QUORING_OK);
}

static void a_read_shows_each_change_at_once_and_after_an_abandoned_erase(void)
{
    const uint8_t zeros[32] = {0};
    uint32_t word;
    assert(flash.read(NULL, 0, &word, 4) == QUORING_OK);
    assert(flash.write(NULL, 0, zeros, sizeof zeros) == QUORING_OK);
    assert(flash.read(NULL, 0, &word, 4) == QUORING_OK);
    assert(word == 0);
    assert(flash.erase(NULL, flash.page_size) == QUORING_BUSY);
    assert(erase(0) == QUORING_OK);
    assert(flash.read(NULL, 0, &word, 4) == QUORING_OK);
    assert(word == UINT32_MAX);
}

static void a_torn_word_is_an_error_until_it_is_erased(const chip_t *chip, uint32_t page)
{
    uint8_t bytes[32];
    uint32_t offset = page * flash.page_size;
    tear_word(chip->log_from_kib * KIB + offset);
    for (int time = 0; time < 2; time++) assert(flash.read(NULL, offset, bytes, sizeof bytes) == QUORING_E_FLASH);
    assert(flash.read(NULL, offset + 32, bytes, sizeof bytes) == QUORING_OK);
    assert(!quoring_stm32_nmi());
    assert(erase(offset) == QUORING_OK);
    assert(flash.read(NULL, offset, bytes, sizeof bytes) == QUORING_OK);
}

static void protected_flash_is_an_error(void)
{
    const uint8_t zeros[32] = {0};
    is_protected = true;
    assert(flash.write(NULL, 0, zeros, sizeof zeros) == QUORING_E_FLASH);
    assert(erase(0) == QUORING_E_FLASH);
    is_protected = false;
    assert(erase(0) == QUORING_OK);
}

static void a_missing_handler_of_the_nmi_is_noticed(const chip_t *chip)
{
    has_nmi_handler = false;
    assert(open_flash(chip->log_from_kib, chip->log_kib) == QUORING_E_CALLBACK);
}

static void check_bit(bit_t bit, uint32_t cycles)
{
    assert(bit.length == cycles);
    assert(100 * bit.sample >= 75 * cycles);
    assert(100 * bit.sample <= 92 * cycles);
}

static void each_bit_rate_is_exact_or_refused(void)
{
    static const uint32_t clocks[] = {8000000, 16000000, 36000000, 42000000, 45000000, 80000000, 170000000};
    for (const uint32_t *hz = clocks; hz < clocks + COUNT(clocks); hz++) {
        for (uint32_t rate = 125000; rate <= 1000000; rate *= 2) {
            assert(quoring_stm32_can(&(quoring_can_t){.bit_rate = rate}, *hz, NULL) == QUORING_OK);
            check_bit(can_nominal_bit(), *hz / rate);
        }
        assert(quoring_stm32_can(&(quoring_can_t){.bit_rate = 83333}, *hz, NULL) == QUORING_E_BUS);
        assert(quoring_stm32_can(&(quoring_can_t){.bit_rate = 0}, *hz, NULL) == QUORING_E_BUS);
    }
    can = (quoring_can_t){.bit_rate = 500000, .data_bit_rate = 2000000, .flags = QUORING_CAN_FD};
    assert(quoring_stm32_can(&can, 80000000, NULL) == (HAS_FDCAN ? QUORING_OK : QUORING_E_BUS));
    if (HAS_FDCAN) check_bit(can_data_bit(), 40);
}

static void frames_arrive_whole_and_in_order_also_after_bus_off(uint8_t flags)
{
    can = (quoring_can_t){.first_id = flags & QUORING_CAN_EXTENDED ? 0x1ABCDE00 : 0x680, .bit_rate = 500000, .flags = flags};
    assert(quoring_stm32_can(&can, 16000000, NULL) == QUORING_OK);
    quoring_can_frame_t frame = {.id = can.first_id + 31, .size = flags & QUORING_CAN_FD ? 64 : 7};
    for (uint8_t at = 0; at < frame.size; at++) frame.data[at] = at + 1;
    while (can.send(NULL, &frame) == QUORING_OK) frame.id--;
    can_fail_bus();
    assert(can.state(NULL) == QUORING_BUS_OFF);
    can_run_bus();
    assert(can.state(NULL) == QUORING_BUS_ACTIVE);
    for (uint32_t number = 0; number < 3; number++) {
        quoring_can_frame_t received;
        assert(can.receive(NULL, &received) == QUORING_OK);
        assert(received.id == can.first_id + 31 - number);
        assert(received.size == frame.size);
        assert(memcmp(received.data, frame.data, frame.size) == 0);
    }
    assert(can.receive(NULL, &frame) == QUORING_BUSY);
}

static void hear(const quoring_can_frame_t *frame, uint8_t flags)
{
    assert(flags == QUORING_CAN_EXTENDED);
    heard_id = frame->id;
}

static void the_same_number_in_29_bits_goes_to_the_listener(void)
{
    quoring_can_frame_t frame = {.id = 0x680, .size = 1};
    can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000};
    assert(quoring_stm32_can(&can, 16000000, hear) == QUORING_OK);
    assert(quoring_stm32_can_send(&(quoring_can_frame_t){.size = 9}, 0) == QUORING_E_TOO_LARGE);
    assert(quoring_stm32_can_send(&frame, QUORING_CAN_EXTENDED) == QUORING_OK);
    can_run_bus();
    assert(heard_id == 0x680);
    assert(can.receive(NULL, &frame) == QUORING_BUSY);
}

int main(void)
{
    for (const chip_t *chip = chips; chip < chips + COUNT(chips); chip++) {
        if (chip->family != FAMILY) continue;
        reset_chip(chip);
        only_whole_pages_of_the_chip_are_taken(chip);
        the_flash_keeps_the_rules_of_the_header();
        a_read_shows_each_change_at_once_and_after_an_abandoned_erase();
        protected_flash_is_an_error();
        if (FAMILY == F4) continue;
        for (uint32_t page = 0; page < 5; page++) a_torn_word_is_an_error_until_it_is_erased(chip, page);
        if (FAMILY != H7) a_missing_handler_of_the_nmi_is_noticed(chip);
    }
    for (const chip_t *chip = unsupported; chip < unsupported + COUNT(unsupported); chip++) {
        if (chip->family != FAMILY) continue;
        reset_chip(chip);
        assert(open_flash(chip->log_from_kib, chip->log_kib) == QUORING_E_PAGE);
    }
    each_bit_rate_is_exact_or_refused();
    if (!HAS_FDCAN) return 0;
    for (uint8_t flags = 0; flags < 4; flags++) frames_arrive_whole_and_in_order_also_after_bus_off(flags);
    the_same_number_in_29_bits_goes_to_the_listener();
}

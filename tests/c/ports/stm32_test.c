/* Tests the port for one family of STM32 on the model. This file has the tests of the flash. */
#include "stm32_test.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "../few_pages.h"
#include "quoring_check_port.h"

/* Where there are two banks without a gap, the log lies in both. */
static const chip_t chips[] = {
    {G0, 0x467, 128, 3 << 20, 0, false, 118, 10},   {G0, 0x467, 256, 1 << 20, 0, false, 124, 10},
    {G0, 0x467, 256, 3 << 20, 128, false, 124, 10}, {G0, 0x467, 512, 2 << 20, 256, true, 252, 10},
    {G4, 0x479, 512, 1 << 22, 0, false, 502, 10},   {G4, 0x469, 256, 1 << 22, 256, false, 374, 10},
    {G4, 0x469, 512, 1 << 22, 256, true, 252, 10},  {L4, 0x462, 512, 1 << 21, 0, false, 502, 10},
    {L4, 0x415, 1024, 0, 512, true, 508, 10},       {L4, 0x461, 512, 1 << 21, 256, false, 252, 10},
    {F4, 0x413, 512, 0, 0, false, 16, 240},         {F4, 0x419, 2048, 0, 1024, false, 896, 256},
    {F4, 0x463, 1024, 1 << 30, 0, false, 384, 640}, {H7, 0x450, 2048, 0, 1024, false, 768, 640},
    {F1, 0x410, 128, 0, 0, false, 121, 7},          {F1, 0x414, 256, 0, 0, false, 246, 10},
};

static const chip_t unsupported[] = {
    {G4, 0x469, 512, 0, 0, false, 400, 40},
    {L4, 0x470, 2048, 1 << 22, 0, false, 400, 40},
    {F4, 0x419, 1024, 1 << 30, 0, false, 384, 640},
    {F1, 0x430, 1024, 0, 0, false, 508, 10},
    {H7, 0x480, 2048, 0, 0, false, 1024, 640},
};

static const chip_t *tested_chip;
static quoring_flash_t flash;

static const char *take_refusal(void)
{
    extern uint8_t quoring_stm32_last_refusal;
    const char *text = quoring_stm32_refusal();
    quoring_stm32_last_refusal = 0;
    return text;
}

bool is_refusal(int result, int error, const char *words) { return result == error && strstr(take_refusal(), words); }

bool is_warning(int result, const char *words)
{
    const char *text = take_refusal();
    return result == QUORING_OK && text && strstr(text, "warning") == text && strstr(text, words);
}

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
    uint32_t log = MEMORY + chip->log_from_kib * KIB;
    assert(quoring_stm32_flash(&flash, log + KIB / 2, chip->log_kib * KIB) == QUORING_E_PAGE);
    assert(quoring_stm32_flash(&flash, log, chip->log_kib * KIB - KIB / 2) == QUORING_E_PAGE);
    assert(open_flash(0, chip->kib + 128) == QUORING_E_PAGE);
    assert(open_flash(chip->log_from_kib, 0) == QUORING_E_LOG_SPACE);
    assert(open_flash(chip->log_from_kib, chip->log_kib) == QUORING_OK);
}

/* The sectors of the F4 differ, so it searches for the size that has this many. */
static int open_pages(quoring_config_t *config, uint32_t pages)
{
    uint32_t kib = 1;
    while (open_flash(tested_chip->log_from_kib, kib) != QUORING_OK ||
           flash.log_pages + 2u * flash.snapshot_pages != pages) {
        assert(++kib <= tested_chip->log_kib);
    }
    return quoring_stm32_flash(&config->flash, MEMORY + tested_chip->log_from_kib * KIB, kib * KIB);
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

static void an_nmi_during_a_read_means_a_torn_word_unless_the_clock_has_failed(const chip_t *chip)
{
    corrupts_ecc_flags = true;
    a_torn_word_is_an_error_until_it_is_erased(chip, 1);
    corrupts_ecc_flags = false;
    uint32_t word;
    has_clock_failed = true;
    assert(flash.read(NULL, 0, &word, 4) == QUORING_OK);
    assert(unclaimed_nmis == 1);
    has_clock_failed = false;
    unclaimed_nmis = 0;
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

static void prefetch_ends_with_either_first_call_but_only_on_a_g0_with_two_banks(const chip_t *chip)
{
    bool is_faulty = FAMILY == G0 && chip->kib > 128;
    reset_chip(chip);
    assert(quoring_stm32_clock(&(quoring_config_t){0}, TIMER_HZ) == QUORING_OK);
    assert(is_prefetching() == !is_faulty);
    reset_chip(chip);
    assert(open_flash(chip->log_from_kib, chip->log_kib) == QUORING_OK);
    assert(erase(0) == QUORING_OK);
    assert(is_prefetching() == !is_faulty);
}

static void the_hal_finds_the_flash_as_it_has_left_it(const chip_t *chip)
{
    const uint8_t zeros[32] = {0};
    uint32_t log = chip->log_from_kib * KIB;
    for (int is_open = 0; is_open < 2; is_open++) {
        if (is_open) hal_open_flash(log);
        assert(flash.write(NULL, 0, zeros, sizeof zeros) == QUORING_OK);
        assert(flash.erase(NULL, 0) == QUORING_BUSY);
        assert(flash.read(NULL, 0, NULL, 0) == QUORING_OK); /* as the header advises */
        assert(is_flash_idle(log));
        assert(is_flash_open(log) == is_open);
        assert(erase(0) == QUORING_OK);
    }
}

static void a_missing_handler_of_the_nmi_is_noticed(const chip_t *chip)
{
    has_nmi_handler = false;
    assert(is_refusal(open_flash(chip->log_from_kib, chip->log_kib), QUORING_E_CALLBACK, "NMI_Handler"));
}

static void a_controller_that_stays_busy_is_an_error(void)
{
    const uint8_t zeros[32] = {0};
    is_stuck = true;
    assert(flash.write(NULL, 0, zeros, sizeof zeros) == QUORING_E_FLASH);
    assert(erase(0) == QUORING_E_FLASH);
    is_stuck = false;
    assert(flash.erase(NULL, 0) == QUORING_BUSY);
    is_stuck = true;
    assert(flash.write(NULL, 0, zeros, sizeof zeros) == QUORING_E_FLASH);
    is_stuck = false;
    assert(erase(0) == QUORING_OK);
}

static void test_flash(void)
{
    for (const chip_t *chip = chips; chip < chips + COUNT(chips); chip++) {
        if (chip->family != FAMILY) continue;
        flash = (quoring_flash_t){0};
        prefetch_ends_with_either_first_call_but_only_on_a_g0_with_two_banks(chip);
        reset_chip(chip);
        only_whole_pages_of_the_chip_are_taken(chip);
        the_flash_keeps_the_rules_of_the_header();
        a_read_shows_each_change_at_once_and_after_an_abandoned_erase();
        protected_flash_is_an_error();
        the_hal_finds_the_flash_as_it_has_left_it(chip);
        assert(stalls == 0);
        /* The wait of the others is longer than a test should be. */
        if (FAMILY != F4 && FAMILY != H7) a_controller_that_stays_busy_is_an_error();
        if (FAMILY == F1 || FAMILY == F4) continue;
        for (uint32_t page = 0; page < 5; page++) a_torn_word_is_an_error_until_it_is_erased(chip, page);
        if (FAMILY != H7) an_nmi_during_a_read_means_a_torn_word_unless_the_clock_has_failed(chip);
        if (FAMILY != H7) a_missing_handler_of_the_nmi_is_noticed(chip);
    }
    for (tested_chip = chips; tested_chip < chips + COUNT(chips); tested_chip++) {
        if (tested_chip->family != FAMILY) continue;
        reset_chip(tested_chip);
        few_pages_serve_a_witness_and_a_node_is_told_to_take_five(open_pages);
    }
    for (const chip_t *chip = unsupported; chip < unsupported + COUNT(unsupported); chip++) {
        if (chip->family != FAMILY) continue;
        reset_chip(chip);
        assert(is_refusal(open_flash(chip->log_from_kib, chip->log_kib), QUORING_E_PAGE, "banks"));
    }
}

int main(void)
{
    assert(!quoring_stm32_refusal());
    assert(!quoring_stm32_flash_timing());
    if (BUSES == 1) test_flash(); /* a second controller changes nothing there */
    if (BUSES == 1) test_crc();
    test_timer();
    if (BUSES == 1) test_pins();
    for (handler = ONLY_PORT; handler <= PORT_THEN_HAL; handler++) {
        for (int bus = 0; bus < BUSES; bus++) {
            test_can(bus);
            test_command_fifo(bus);
            test_withdrawal(bus);
        }
#ifdef QUORING_STM32_SECOND_CAN
        test_both_controllers();
#endif
    }
    handler = ONLY_PORT;
    test_separate_bank();
}

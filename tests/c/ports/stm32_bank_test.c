/* Tests the log in a bank without code: which layouts the port accepts, and that nothing stalls. */
#include <assert.h>

#include "stm32_test.h"

enum { G0_DUAL_BANK = 1 << 21, G0_NO_SWAP = 1 << 20, G4_DBANK = 1 << 22, L4_DUALBANK = 1 << 21 };
enum { RAM = 0x20000000, SMALL_PROGRAM_END = MEMORY + 100 * KIB };

/* The lease is shorter than the margin that the port adds for an erase that can stall. */
enum { SHORT_LEASE_US = 30 * MS };

static const chip_t accepted[] = {
    {G4, 0x469, 512, G4_DBANK, 256, false, 488, 24},
    {G4, 0x469, 512, G4_DBANK, 256, true, 256, 24},
    {G4, 0x469, 256, G4_DBANK, 256, false, 360, 24},
    {G0, 0x467, 512, G0_NO_SWAP, 256, false, 488, 24},
    {G0, 0x467, 512, G0_DUAL_BANK, 256, true, 488, 24},
    {G0, 0x467, 256, G0_DUAL_BANK | G0_NO_SWAP, 128, false, 232, 24},
    {L4, 0x415, 1024, 0, 512, true, 1000, 24},
    {L4, 0x461, 512, L4_DUALBANK, 256, false, 488, 24},
    {F4, 0x419, 2048, 0, 1024, false, 1024, 256},
    {H7, 0x450, 2048, 0, 1024, false, 1024, 640},
};

static const struct {
    chip_t chip;
    const char *words;
} refused[] = {
    {{G4, 0x469, 512, 0, 0, false, 488, 24}, "one bank"},
    {{G4, 0x479, 512, G4_DBANK, 0, false, 488, 24}, "one bank"},
    {{G0, 0x467, 256, G0_NO_SWAP, 0, false, 232, 24}, "one bank"},
    {{G0, 0x467, 128, G0_DUAL_BANK | G0_NO_SWAP, 0, false, 118, 10}, "one bank"},
    {{L4, 0x461, 512, 0, 0, false, 488, 24}, "one bank"},
    {{F1, 0x414, 256, 0, 0, false, 232, 24}, "one bank"},
    {{F4, 0x413, 1024, 0, 0, false, 384, 640}, "one bank"},
    {{H7, 0x483, 1024, 0, 0, false, 384, 640}, "one bank"},
    {{G4, 0x469, 512, G4_DBANK, 256, false, 254, 24}, "lower bank: move"},
    {{G4, 0x469, 512, G4_DBANK, 256, true, 232, 24}, "lower bank: move"},
    {{G0, 0x467, 512, G0_NO_SWAP, 256, false, 254, 24}, "lower bank: move"},
    {{H7, 0x450, 2048, 0, 1024, false, 896, 640}, "lower bank: move"},
    {{G4, 0x469, 256, G4_DBANK, 256, false, 232, 24}, "whole pages"}, /* in the gap between the banks */
};

static const chip_t *chip;
static quoring_config_t config;

static uint32_t log_address(void) { return MEMORY + chip->log_from_kib * KIB; }
static uint32_t upper_bank(void) { return MEMORY + chip->second_bank_kib * KIB; }
static bool erases_in_background(void) { return quoring_stm32_flash_timing()->erases_in_background; }

static int open_unverified(void) { return quoring_stm32_flash(&config.flash, log_address(), chip->log_kib * KIB); }

static int open_verified(uint32_t program_end)
{
    return quoring_stm32_flash_in_separate_bank(&config.flash, log_address(), chip->log_kib * KIB, program_end);
}

static void finish_erase(void)
{
    int result;
    while ((result = config.flash.erase(NULL, 0)) == QUORING_BUSY) {}
    assert(result == QUORING_OK);
}

static void only_a_verified_layout_erases_in_the_background(void)
{
    assert(open_verified(upper_bank()) == QUORING_OK && erases_in_background());
    assert(open_unverified() == QUORING_OK && !erases_in_background());
    assert(open_verified(SMALL_PROGRAM_END) == QUORING_OK && erases_in_background());
    assert(is_refusal(open_verified(upper_bank() + 1), QUORING_E_PAGE, "reaches into"));
    assert(!erases_in_background());
}

static void a_wrong_end_of_the_program_is_noticed(void)
{
    const uint32_t wrong_ends[] = {0, 100 * KIB, RAM + KIB, program.constants};
    for (size_t at = 0; at < COUNT(wrong_ends); at++) {
        assert(is_refusal(open_verified(wrong_ends[at]), QUORING_E_ARGUMENT, "program_end"));
    }
    uint32_t *const parts[] = {&program.vectors, &program.code, &program.constants};
    for (size_t at = 0; at < COUNT(parts); at++) {
        *parts[at] = upper_bank();
        assert(is_refusal(open_verified(upper_bank()), QUORING_E_ARGUMENT, "program_end"));
        *parts[at] = RAM;
        assert(open_verified(upper_bank()) == QUORING_OK);
    }
}

static void only_a_read_of_the_upper_bank_stalls_during_an_erase(void)
{
    assert(open_verified(SMALL_PROGRAM_END) == QUORING_OK);
    uint64_t begin_us = true_us;
    while (config.flash.erase(NULL, 0) == QUORING_BUSY) {
        get(MEMORY + KIB);
        get(SMALL_PROGRAM_END - 4);
    }
    assert(true_us - begin_us >= PAGE_ERASE_US && stalls == 0);

    assert(config.flash.erase(NULL, 0) == QUORING_BUSY);
    get(upper_bank() + 64 * KIB);
    assert(stalls == 1);
    finish_erase();
    stalls = 0;
}

static int send_for(int bus, uint64_t us)
{
    return ports[bus].send_until(&(quoring_can_frame_t){.id = 0x202}, 0, quoring_stm32_now_us() + us);
}

static void an_erase_neither_delays_nor_drops_frames(int bus)
{
    assert(open_verified(SMALL_PROGRAM_END) == QUORING_OK && quoring_stm32_withdrawal(&config) == QUORING_OK);
    assert(send_for(bus, SHORT_LEASE_US) == QUORING_OK);
    uint64_t begin_us = true_us;
    assert(config.flash.erase(NULL, 0) == QUORING_BUSY);
    assert(true_us - begin_us < 100);
    assert(send_for(bus, SHORT_LEASE_US) == QUORING_OK);
    finish_erase();
    assert(can_run_bus(bus) == 2 && stalls == 0);
}

/* Whatever the layout is, the port then assumes that code may lie in the log's bank. */
static void without_the_verification_an_erase_drops_and_refuses_frames(int bus)
{
    assert(open_unverified() == QUORING_OK && quoring_stm32_withdrawal(&config) == QUORING_OK);
    assert(send_for(bus, SHORT_LEASE_US) == QUORING_OK);
    assert(config.flash.erase(NULL, 0) == QUORING_BUSY);
    assert(can_run_bus(bus) == 0);
    assert(send_for(bus, SHORT_LEASE_US) == QUORING_E_EXPIRED);
    finish_erase();
}

static void the_interrupt_withdraws_a_frame_in_time_during_an_erase_and_a_write(int bus)
{
    static const uint8_t zeros[8 * KIB];
    assert(open_verified(SMALL_PROGRAM_END) == QUORING_OK && quoring_stm32_withdrawal(&config) == QUORING_OK);
    for (int is_write = 0; is_write < 2; is_write++) {
        uint64_t end_us = true_us + 5 * MS;
        assert(send_for(bus, 5 * MS) == QUORING_OK);
        if (is_write) assert(config.flash.write(NULL, 0, zeros, sizeof zeros) == QUORING_OK);
        else finish_erase();
        assert(true_us > end_us && can_silent_us[bus] <= end_us && can_run_bus(bus) == 0);
    }
    for (uint32_t page = 0; page < sizeof zeros; page += config.flash.page_size) {
        while (config.flash.erase(NULL, page) == QUORING_BUSY) {}
    }
    assert(stalls == 0);
}

static void the_largest_sector_of_an_f4_decides_its_erase_time(void)
{
    const uint32_t kib_and_ms[][2] = {{240, 2000}, {112, 1100}, {48, 500}};
    reset_chip(&(chip_t){F4, 0x413, 512, 0, 0, false, 16, 240});
    for (size_t at = 0; at < COUNT(kib_and_ms); at++) {
        assert(quoring_stm32_flash(&config.flash, MEMORY + 16 * KIB, kib_and_ms[at][0] * KIB) == QUORING_OK);
        assert(quoring_stm32_flash_timing()->erase_us == kib_and_ms[at][1] * MS);
    }
}

void test_separate_bank(void)
{
    for (int bus = 0; bus < BUSES; bus++) {
        assert(ports[bus].start(&(quoring_can_t){.first_id = 0x680, .bit_rate = 500000}, CAN_HZ, NULL) == QUORING_OK);
    }
    for (chip = accepted; chip < accepted + COUNT(accepted); chip++) {
        if (chip->family != FAMILY) continue;
        reset_chip(chip);
        only_a_verified_layout_erases_in_the_background();
        a_wrong_end_of_the_program_is_noticed();
        only_a_read_of_the_upper_bank_stalls_during_an_erase();
        for (int bus = 0; bus < BUSES; bus++) {
            an_erase_neither_delays_nor_drops_frames(bus);
            without_the_verification_an_erase_drops_and_refuses_frames(bus);
            the_interrupt_withdraws_a_frame_in_time_during_an_erase_and_a_write(bus);
        }
    }
    for (size_t at = 0; at < COUNT(refused); at++) {
        chip = &refused[at].chip;
        if (chip->family != FAMILY) continue;
        reset_chip(chip);
        assert(is_refusal(open_verified(SMALL_PROGRAM_END), QUORING_E_PAGE, refused[at].words));
        assert(!erases_in_background());
    }
    if (FAMILY == F4) the_largest_sector_of_an_f4_decides_its_erase_time();
}

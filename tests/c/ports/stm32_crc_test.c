/* Tests the port's checksums on the model. */
#include <assert.h>

#include "stm32_test.h"

enum { H743 = 0x450, H7A3 = 0x480, LONGEST = 300 };

static quoring_config_t config;

static void open_unit(uint32_t device)
{
    reset_chip(&(chip_t){.family = FAMILY, .device = device});
    reset_crc();
    config = (quoring_config_t){.size = sizeof config};
    assert(quoring_stm32_crc(&config) == QUORING_OK);
}

/* Compares each length at each alignment with the software, and returns the number of bytes. */
static unsigned compare(void)
{
    uint32_t words[LONGEST / 4 + 1], crc = 0;
    unsigned bytes = 0;
    for (size_t at = 0; at < sizeof words / 4; at++) words[at] = quoring_crc32c(0, &at, sizeof at);
    for (size_t offset = 0; offset < 4; offset++) {
        for (size_t size = 0; size <= LONGEST; bytes += size++) {
            uint32_t expected = quoring_crc32c(crc, (uint8_t *)words + offset, size);
            assert(config.crc32c(crc, (uint8_t *)words + offset, size) == expected);
            assert(!are_interrupts_masked);
            crc = ~expected;
        }
    }
    return bytes;
}

static void the_unit_computes_what_the_software_does(void)
{
    open_unit(H743);
    assert(config.crc32c(0, "123456789", 9) == 0xE3069283);
    unsigned bytes = compare();
    assert(crc_bytes == 9 + bytes);
    assert(most_masked_crc_bytes == 128);
}

static void the_hal_keeps_its_settings(void)
{
    open_unit(H743);
    hal_init_crc();
    uint32_t sum = hal_calculate_crc(0x12345678);
    compare();
    assert(hal_calculate_crc(0x12345678) == sum);
}

static void an_interrupt_may_use_the_unit_at_any_time(void)
{
    open_unit(H743);
    interrupts_use_crc = true;
    unsigned bytes = compare();
    assert(crc_bytes == bytes);
    interrupts_use_crc = false;
}

static void the_checksums_stay_right_when_other_code_stops_the_clock(void)
{
    open_unit(H743);
    hal_deinit_crc();
    compare();
}

static void a_chip_without_the_unit_keeps_the_software(uint32_t device)
{
    open_unit(device);
    assert(!config.crc_code && !is_crc_clock_on());
}

void test_crc(void)
{
    if (FAMILY == F1 || FAMILY == F4 || FAMILY == H7) a_chip_without_the_unit_keeps_the_software(H7A3);
    if (FAMILY == F1 || FAMILY == F4) return;
    the_unit_computes_what_the_software_does();
    the_hal_keeps_its_settings();
    an_interrupt_may_use_the_unit_at_any_time();
    the_checksums_stay_right_when_other_code_stops_the_clock();
}

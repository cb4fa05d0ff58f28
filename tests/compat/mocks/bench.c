/* Runs the heater of 0.1.3 on a mock of `tests/c/ports`, in place of the bench there. The mocks
 * follow the ports of the working tree, so this file follows the mocks. */
#include "bench.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PANEL_ID = 0x100, TEST_PRIORITY = -100 };

void heater_main(void);
int heater_switch_on(void);
bool heater_is_on(void);

bool is_output_on;
bool is_halted;

static const port_t *port;
static uint8_t flash[PAGES * PAGE];
static int frames_for_fan;
static bool is_key_pressed;

bool chip_read(size_t offset, void *bytes, size_t size) { return memcpy(bytes, flash + offset, size); }
bool chip_write(size_t offset, const void *bytes, size_t size) { return memcpy(flash + offset, bytes, size); }
bool chip_erase(size_t offset, size_t size) { return memset(flash + offset, 0xFF, size); }

bool bench_send(const packet_t *packet)
{
    frames_for_fan += packet->id == DRIVE_ID;
    return true;
}

void bench_step(void)
{
    if (is_key_pressed) port->deliver(&(packet_t){.id = PANEL_ID, .size = 1});
    is_key_pressed = false;
}

void bench_halt(void) { exit(is_output_on); }

static void expect_heater(bool is_on)
{
    sleep_ticks(SECOND / TICK_US);
    frames_for_fan = 0;
    sleep_ticks(SECOND / TICK_US);
    assert(heater_is_on() == is_on);
    assert(is_output_on == is_on);
    assert((frames_for_fan > 0) == is_on);
}

static void run_tests(void *context)
{
    (void)context;
    expect_heater(false);
    assert(heater_switch_on() == QUORING_OK);
    expect_heater(true);
    for (void (*const *crash)(void) = port->crashes; *crash; crash++) {
        if (fork() == 0) {
            (*crash)();
            abort();
        }
        int status;
        assert(wait(&status) > 0 && status == 0);
    }
    is_key_pressed = true;
    expect_heater(false);
    exit(0);
}

void bench_run(const port_t *tested)
{
    port = tested;
    chip_erase(0, sizeof flash);
#ifndef ESP_PLATFORM
    /* The mock of Zephyr gets its counter and its partition in this function. */
    static quoring_config_t config = {.size = sizeof config};
    static quoring_can_t can = {.first_id = FIRST_ID, .bit_rate = BIT_RATE};
    port->open(&config, &can);
#endif
    spawn(run_tests, NULL, TEST_PRIORITY);
    heater_main();
}

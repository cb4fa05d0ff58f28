/* A heater on an RTOS, in a cluster of one node. Other tasks switch it, and a frame of the panel
 * switches it off. While it is on, the pin is active and its fan gets frames. */
#include <assert.h>

#include "quoring_can.h"
#include "quoring_task.h"

enum { FRAME = 128, LOG_PAGES = 4, PANEL_ID = 0x100, FAN_ID = 0x202, CYCLE_US = 50000, PATIENCE_US = 5000000 };

static QUORING_MEMORY_OF(memory, QUORING_BYTES(1, FRAME, LOG_PAGES, 4) + QUORING_CAN_BYTES(1, FRAME));
static uint8_t is_on;
static volatile bool must_stop;

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)size, (void)response;
    is_on = *(const uint8_t *)command;
    return 0;
}

static quoring_config_t config = {.size = sizeof config, .cluster = 1, .nodes = 1, .frame = FRAME, .lease_drift_ppm = 200,
                                  .app = {.apply = apply, .state = &is_on, .state_size = sizeof is_on}};
static quoring_can_t can = {.first_id = 0x680, .bit_rate = 250000};
static const quoring_can_frame_t run_fan = {.id = FAN_ID, .size = 1, .data = {1}};

static void check(int result) { assert(result == QUORING_OK); }

static void hear(const quoring_can_frame_t *frame, uint8_t flags)
{
    if (frame->id == PANEL_ID && flags == 0) must_stop = true;
}

static quoring_t *start(void)
{
    quoring_t *node;
    check(quoring_add_can(&config, &can));
    check(quoring_start(&node, memory, sizeof memory, &config));
    return node;
}

/* Runs the node until the next cycle. Returns the time until which the heater may be on. */
static uint64_t run_cycle(quoring_t *node)
{
    uint64_t cycle_us = config.now_us(config.clock_context) + CYCLE_US;
    if (must_stop) quoring_forget(node, quoring_submit(node, &(uint8_t){0}, 1));
    must_stop = false;
    while (config.now_us(config.clock_context) < cycle_us) {
        uint64_t poll_us = quoring_poll(node);
        quoring_task_sleep_until(node, poll_us < cycle_us ? poll_us : cycle_us);
    }
    return is_on ? quoring_drive_end(node) : 0;
}

/* ---- For other tasks ------------------------------------------------------------------------- */

int heater_switch_on(void) { return quoring_task_submit(&(uint8_t){1}, 1, PATIENCE_US, NULL, NULL); }

bool heater_is_on(void)
{
    if (!quoring_task_lock()) return false;
    bool result = is_on;
    quoring_task_unlock();
    return result;
}

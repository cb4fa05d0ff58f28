/* The clock and the output, on a counter. */
#include <zephyr/drivers/counter.h>
#include <zephyr/drivers/gpio.h>
#include <zephyr/kernel.h>

#include "zephyr_parts.h"

#if !DT_HAS_CHOSEN(quoring_clock)
#error "Name a counter as `quoring,clock` in the node `chosen` of the devicetree: see quoring_zephyr.h."
#endif

enum { LOWEST_HZ = 1000, SHORTEST_PERIOD_S = 60 };

static const struct device *const counter = DEVICE_DT_GET(DT_CHOSEN(quoring_clock));
static struct k_spinlock clock_lock;
static uint32_t last_value;
static uint64_t ticks;

uint64_t quoring_zephyr_now_us(void)
{
    k_spinlock_key_t key = k_spin_lock(&clock_lock);
    uint32_t value = last_value;
    counter_get_value(counter, &value);
    if (value < last_value) ticks += (uint64_t)counter_get_top_value(counter) + 1;
    last_value = value;
    uint64_t now = ticks + value;
    k_spin_unlock(&clock_lock, key);
    uint32_t hz = counter_get_frequency(counter);
    return now / hz * USEC_PER_SEC + now % hz * USEC_PER_SEC / hz;
}

static uint64_t now_us(void *context)
{
    ARG_UNUSED(context);
    return quoring_zephyr_now_us();
}

int quoring_zephyr_clock(quoring_config_t *config)
{
    if (!device_is_ready(counter) || !counter_is_counting_up(counter)) return QUORING_E_CLOCK_STOOD;
    uint32_t hz = counter_get_frequency(counter);
    if (hz < LOWEST_HZ || counter_get_top_value(counter) / hz < SHORTEST_PERIOD_S) return QUORING_E_CLOCK_STOOD;
    int error = counter_start(counter);
    if (error != 0 && error != -EALREADY) return QUORING_E_CLOCK_STOOD;
    config->now_us = now_us;
    return QUORING_OK;
}

#if defined(CONFIG_GPIO) && DT_NODE_HAS_PROP(DT_PATH(zephyr_user), quoring_gpios)

static const struct gpio_dt_spec output = GPIO_DT_SPEC_GET(DT_PATH(zephyr_user), quoring_gpios);
static struct k_spinlock output_lock;

static void end_output(const struct device *device, uint8_t channel, uint32_t value, void *context)
{
    ARG_UNUSED(device);
    ARG_UNUSED(channel);
    ARG_UNUSED(value);
    ARG_UNUSED(context);
    gpio_pin_set_dt(&output, 0);
}

int quoring_zephyr_output(void)
{
    if (!device_is_ready(output.port) || counter_get_num_of_channels(counter) == 0) return QUORING_E_ARGUMENT;
    return gpio_pin_configure_dt(&output, GPIO_OUTPUT_INACTIVE) == 0 ? QUORING_OK : QUORING_E_ARGUMENT;
}

void quoring_zephyr_drive_until(uint64_t end_us)
{
    k_spinlock_key_t key = k_spin_lock(&output_lock); /* no other thread runs while no alarm is set */
    counter_cancel_channel_alarm(counter, 0);
    uint64_t after_stall = quoring_zephyr_now_us() + CONFIG_QUORING_STALL_MS * USEC_PER_MSEC;
    uint32_t left = quoring_time_left(after_stall, end_us, SHORTEST_PERIOD_S / 2 * USEC_PER_SEC);
    const struct counter_alarm_cfg alarm = {.callback = end_output, .ticks = counter_us_to_ticks(counter, left)};
    /* Some counters miss an alarm that is very near. */
    bool is_on = left >= USEC_PER_MSEC && alarm.ticks > 1 && counter_set_channel_alarm(counter, 0, &alarm) == 0;
    gpio_pin_set_dt(&output, is_on);
    k_spin_unlock(&output_lock, key);
}

#endif

/* The clock and the output, on a counter. */
#include <zephyr/drivers/counter.h>
#include <zephyr/drivers/gpio.h>
#include <zephyr/kernel.h>
#include <zephyr/pm/policy.h>
#include <zephyr/sys/printk.h>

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

/* The counter stops in these states, and its interrupt would not end the output. */
static void forbid_deep_sleep(void)
{
#ifdef CONFIG_PM
    static bool is_forbidden;
    if (is_forbidden) return;
    is_forbidden = true;
    for (int state = PM_STATE_SUSPEND_TO_IDLE; state <= PM_STATE_SOFT_OFF; state++) {
        pm_policy_state_lock_get((enum pm_state)state, PM_ALL_SUBSTATES);
    }
#endif
}

int quoring_zephyr_clock(quoring_config_t *config)
{
    if (!device_is_ready(counter) || !counter_is_counting_up(counter)) return QUORING_E_CLOCK_STOOD;
    uint32_t hz = counter_get_frequency(counter);
    if (hz < LOWEST_HZ || counter_get_top_value(counter) / hz < SHORTEST_PERIOD_S) return QUORING_E_CLOCK_STOOD;
    int error = counter_start(counter);
    if (error != 0 && error != -EALREADY) return QUORING_E_CLOCK_STOOD;
    forbid_deep_sleep();
    config->now_us = now_us;
    return QUORING_OK;
}

#ifdef QUORING_HAS_OUTPUT

static const struct gpio_dt_spec output = GPIO_DT_SPEC_GET(DT_PATH(zephyr_user), quoring_gpios);
static struct k_spinlock output_lock;
static bool is_used; /* until then, the driver of the pin may not be ready */
static volatile bool is_driving;
static uint64_t drive_end_us;
volatile bool quoring_zephyr_is_stopping;

void quoring_zephyr_end_output(void)
{
    is_driving = false;
    if (is_used) gpio_pin_set_dt(&output, 0);
}

static void end_output(const struct device *device, uint8_t channel, uint32_t value, void *context)
{
    ARG_UNUSED(device);
    ARG_UNUSED(channel);
    ARG_UNUSED(value);
    ARG_UNUSED(context);
    quoring_zephyr_end_output();
}

int quoring_zephyr_output(void)
{
    if (!device_is_ready(output.port) || counter_get_num_of_channels(counter) == 0) return QUORING_E_ARGUMENT;
    quoring_zephyr_check_wrapper();
    if (gpio_pin_configure_dt(&output, GPIO_OUTPUT_INACTIVE) != 0) return QUORING_E_ARGUMENT;
    is_used = true;
    return QUORING_OK;
}

/* Logs once why the output stays off, although its end has just been moved to a later time. */
static void report_short_lease(uint64_t end_us, bool is_on)
{
    static uint64_t last_end_us;
    static bool is_reported;
    bool is_renewed = end_us > last_end_us && end_us > quoring_zephyr_now_us();
    last_end_us = end_us;
    if (is_on || !is_renewed || is_reported) return;
    is_reported = true;
    printk("quoring: the output stays off, because CONFIG_QUORING_STALL_MS is longer than its lease. "
           "Lengthen the election timeout and the time of fitness.\n");
}

/* It needs `output_lock`, so that no other thread runs while no alarm is set. */
static bool set_output(uint64_t end_us)
{
    counter_cancel_channel_alarm(counter, 0);
    uint64_t after_stall = quoring_zephyr_now_us() + CONFIG_QUORING_STALL_MS * USEC_PER_MSEC + quoring_zephyr_extra_stall_us();
    uint32_t left = quoring_time_left(after_stall, end_us, SHORTEST_PERIOD_S / 2 * USEC_PER_SEC);
    const struct counter_alarm_cfg alarm = {.callback = end_output, .ticks = counter_us_to_ticks(counter, left)};
    /* Some counters miss an alarm that is very near. */
    bool is_on = left >= USEC_PER_MSEC && alarm.ticks > 1 && counter_set_channel_alarm(counter, 0, &alarm) == 0;
    is_used = true; /* the program may have configured the pin itself */
    is_driving = is_on;
    drive_end_us = after_stall + left;
    gpio_pin_set_dt(&output, is_on && !quoring_zephyr_is_stopping);
    return is_on;
}

void quoring_zephyr_drive_until(uint64_t end_us)
{
    k_spinlock_key_t key = k_spin_lock(&output_lock);
    bool is_on = set_output(end_us);
    bool has_stated_margin = quoring_zephyr_extra_stall_us() == 0;
    k_spin_unlock(&output_lock, key);
    if (has_stated_margin) report_short_lease(end_us, is_on);
}

void quoring_zephyr_shorten_output(void)
{
    k_spinlock_key_t key = k_spin_lock(&output_lock);
    if (is_driving) set_output(drive_end_us);
    k_spin_unlock(&output_lock, key);
}

#endif

uint32_t quoring_port_own_margin_us(void) { return CONFIG_QUORING_STALL_MS * USEC_PER_MSEC; }

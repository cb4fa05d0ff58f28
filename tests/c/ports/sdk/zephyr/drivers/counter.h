/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

struct counter_alarm_cfg {
    void (*callback)(const struct device *device, uint8_t channel, uint32_t value, void *context);
    uint32_t ticks;
};
#define counter_is_counting_up(device) true
#define counter_get_num_of_channels(device) 1
#define counter_get_frequency(device) 250000u
#define counter_us_to_ticks(device, us) ((uint32_t)((us) / 4))
uint32_t counter_get_top_value(const struct device *device);
int counter_start(const struct device *device);
int counter_get_value(const struct device *device, uint32_t *value);
int counter_set_channel_alarm(const struct device *device, uint8_t channel, const struct counter_alarm_cfg *alarm);
int counter_cancel_channel_alarm(const struct device *device, uint8_t channel);

/* The drivers of Zephyr that the output needs, and the ways to crash. */
#include <stdio.h>
#include <zephyr/drivers/counter.h>
#include <zephyr/drivers/gpio.h>

#include "crashes.h"
#include "quoring_zephyr.h"

const struct device quoring_clock = {true}, zephyr_user = {true};

void printk(const char *format, ...) { fputs(format, stdout); }
k_spinlock_key_t k_spin_lock(struct k_spinlock *lock) { return 0; }
void k_spin_unlock(struct k_spinlock *lock, k_spinlock_key_t key) {}
uint32_t counter_get_top_value(const struct device *device) { return UINT32_MAX; }
int counter_get_value(const struct device *device, uint32_t *value) { return *value = 0; }
int counter_cancel_channel_alarm(const struct device *device, uint8_t channel) { return 0; }
int gpio_pin_configure_dt(const struct gpio_dt_spec *pin, int flags) { return 0; }

int counter_set_channel_alarm(const struct device *device, uint8_t channel,
                              const struct counter_alarm_cfg *alarm)
{
    return 0;
}

int gpio_pin_set_dt(const struct gpio_dt_spec *pin, int level)
{
    is_output_on = level;
    return 0;
}

/* The program without a recorder is one that configures the pin itself. */
void prepare_output(void)
{
    if (has_recorder) quoring_zephyr_output();
}

void drive(void) { quoring_zephyr_drive_until(UINT64_MAX); }

void z_fatal_error(unsigned int reason, const void *registers);
void sys_reboot(int type);
void sys_poweroff(void);

static void fail_an_assertion(void) { z_fatal_error(0, NULL); }
static void reboot(void) { sys_reboot(0); }

void (*const crashes[])(void) = {fail_an_assertion, reboot, sys_poweroff, NULL};

/* The node's thread, and quoring_task.h on Zephyr. */
#include <zephyr/drivers/entropy.h>
#include <zephyr/drivers/hwinfo.h>
#include <zephyr/kernel.h>

#include "../common/quoring_kernel.h"
#include "zephyr_parts.h"

static K_MUTEX_DEFINE(mutex);
static struct k_sem signals[QUORING_SIGNALS];

static void run(void *first, void *second, void *third)
{
    ARG_UNUSED(first);
    ARG_UNUSED(second);
    ARG_UNUSED(third);
    quoring_main();
}

K_THREAD_DEFINE(quoring_thread, CONFIG_QUORING_STACK_SIZE, run, NULL, NULL, NULL, CONFIG_QUORING_PRIORITY, 0, 0);

int quoring_zephyr_open(quoring_config_t *config)
{
#ifdef CONFIG_HWINFO
    static uint8_t chip_id[16];
    ssize_t size = hwinfo_get_device_id(chip_id, sizeof chip_id);
    if (size > 0) {
        config->chip_id = chip_id;
        config->chip_id_size = (size_t)size;
    }
#endif
#if defined(CONFIG_ENTROPY_HAS_DRIVER) && DT_HAS_CHOSEN(zephyr_entropy)
    const struct device *entropy = DEVICE_DT_GET(DT_CHOSEN(zephyr_entropy));
    uint64_t number;
    if (device_is_ready(entropy) && entropy_get_entropy(entropy, (uint8_t *)&number, sizeof number) == 0) {
        config->random = number;
    }
#endif
#ifdef CONFIG_QUORING_WITHDRAWAL
    quoring_zephyr_check_wrapper();
#endif
    int result = quoring_zephyr_clock(config);
    if (result == QUORING_OK) result = quoring_zephyr_flash(&config->flash);
    return result == QUORING_OK ? quoring_task_open(config) : result;
}

bool quoring_kernel_open(void)
{
    for (int signal = 0; signal < QUORING_SIGNALS; signal++) k_sem_init(&signals[signal], 0, 1);
    return true;
}

void quoring_kernel_lock(void) { k_mutex_lock(&mutex, K_FOREVER); }
void quoring_kernel_unlock(void) { k_mutex_unlock(&mutex); }
void quoring_kernel_signal(int signal) { k_sem_give(&signals[signal]); }
void quoring_kernel_wait(int signal, uint32_t us) { k_sem_take(&signals[signal], K_USEC(us)); /* it rounds up */ }
void quoring_task_wake_from_interrupt(void) { quoring_task_wake(); }

void quoring_kernel_pause(void *context)
{
    ARG_UNUSED(context);
    k_sleep(K_MSEC(1));
}

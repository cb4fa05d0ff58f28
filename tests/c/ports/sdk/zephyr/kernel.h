/* A mock of what the port uses of this header. */
#pragma once
#include <errno.h>
#include <sys/types.h>

#include "../../scheduler.h"

#define CONFIG_ENTROPY_HAS_DRIVER 1
#define CONFIG_GPIO 1
#define CONFIG_HWINFO 1
#define CONFIG_PARTITION_MANAGER_ENABLED 1
#define CONFIG_PM 1
#define CONFIG_POWEROFF 1
#define CONFIG_QUORING_CAN_FRAMES 64
#define CONFIG_QUORING_PRIORITY 2
#define CONFIG_QUORING_STALL_MS 100
#ifndef WITHOUT_WITHDRAWAL
#define CONFIG_QUORING_WITHDRAWAL 1
#endif
#define CONFIG_REBOOT 1

#define ARG_UNUSED(argument) (void)(argument)
#define ARRAY_SIZE(array) (sizeof(array) / sizeof *(array))
#define BUILD_ASSERT _Static_assert
#define FUNC_NORETURN __attribute__((noreturn))
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#define USEC_PER_MSEC 1000u
#define USEC_PER_SEC 1000000u

/* The tests of refusals describe other flash. A condition takes a missing macro for 0. */
#ifndef ERASE_MS
#define ERASE_MS 80
#endif
#define LACKS_max_erase_time (ERASE_MS == 0)

struct device { bool is_ready; };
extern const struct device quoring_clock, zephyr_canbus, zephyr_entropy, zephyr_user;
#define device_is_ready(device) (device)->is_ready
#define DEVICE_DT_GET(node) (&node)
#define DT_CHOSEN(name) name
#define DT_PATH(name) name
#define DT_HAS_CHOSEN(name) 1
#define DT_NODE_HAS_PROP(node, name) (!LACKS_##name)
#define DT_NODE_HAS_COMPAT(node, name) IS_##name
#define DT_FIXED_PARTITION_ID(node) 0
#define DT_PROP_OR(node, name, otherwise) (LACKS_##name ? otherwise : ERASE_MS)
#define DT_REG_ADDR(node) described_offset
#define DT_REG_SIZE(node) described_size
extern off_t described_offset;
extern size_t described_size;

#define irq_lock() 0
#define irq_unlock(key) (void)(key)

typedef long atomic_t;
#define atomic_get(value) (*(value))
#define atomic_set(value, to) (*(value) = (to))
#define atomic_inc(value) ((*(value))++)
#define atomic_dec(value) ((*(value))--)

typedef struct { uint32_t ticks; } k_timeout_t;
#define K_USEC(us) ((k_timeout_t){((us) + TICK_US - 1) / TICK_US})
#define K_MSEC(ms) K_USEC(1000 * (ms))
#define K_NO_WAIT K_USEC(0)
#define K_FOREVER ((k_timeout_t){FOREVER})
#define k_ticks_to_us_ceil32(ticks) ((ticks) * TICK_US)
#define k_sched_lock() (masks++)
#define k_sched_unlock() (masks--)
#define k_sleep(timeout) sleep_ticks((timeout).ticks)

#define K_HIGHEST_APPLICATION_THREAD_PRIO (-16)
struct k_thread { void (*entry)(void *, void *, void *); int priority; };
#define K_THREAD_DEFINE(name, stack, entry, first, second, third, priority, options, delay) struct k_thread name = {entry, priority}

/* Its function runs in the interrupt of the tick. */
struct k_timer { void (*expire)(struct k_timer *timer); uint32_t ticks_left, period; };
#define K_TIMER_DEFINE(name, on_expiry, on_stop) struct k_timer name = {.expire = on_expiry}
void k_timer_start(struct k_timer *timer, k_timeout_t duration, k_timeout_t period);
void k_timer_stop(struct k_timer *timer);

#define k_sem queue
#define K_SEM_DEFINE(name, initial, limit) queue_t name = {.count = initial, .capacity = limit}
#define k_sem_init(semaphore, initial, limit) (*(semaphore) = (queue_t){.count = initial, .capacity = limit})
#define k_sem_give(semaphore) queue_put(semaphore, NULL)
#define k_sem_take(semaphore, timeout) k_msgq_get(semaphore, NULL, timeout)

#define K_MUTEX_DEFINE(name) K_SEM_DEFINE(name, 1, 1)
#define k_mutex_lock(mutex, timeout) mutex_lock(mutex)
#define k_mutex_unlock mutex_unlock

#define K_MSGQ_DEFINE(name, size, limit, alignment) queue_t name = {.item_size = size, .capacity = limit}
int k_msgq_put(queue_t *queue, const void *item, k_timeout_t timeout);
int k_msgq_get(queue_t *queue, void *item, k_timeout_t timeout);

struct k_spinlock { bool is_held; };
typedef int k_spinlock_key_t;
k_spinlock_key_t k_spin_lock(struct k_spinlock *lock);
void k_spin_unlock(struct k_spinlock *lock, k_spinlock_key_t key);

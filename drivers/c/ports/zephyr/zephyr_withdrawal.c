/* Frames that must not arrive late. Only a stop of the controller aborts frames, and no interrupt
 * may call that. So a thread watches the clock while such frames wait. */
#include <zephyr/drivers/can.h>
#include <zephyr/kernel.h>
#include <zephyr/sys/reboot.h>

#include "zephyr_parts.h"

/* The thread may come late by an erase, and by a sleep of a millisecond that is rounded up. */
#define LATENCY_US ((CONFIG_QUORING_STALL_MS + 1) * USEC_PER_MSEC + k_ticks_to_us_ceil32(2))

/* The stop of an MCP2515 can fail only because a frame is on the bus. */
enum { STOP_ATTEMPTS = 3 };

static const struct device *const controller = DEVICE_DT_GET(DT_CHOSEN(zephyr_canbus));
static K_MUTEX_DEFINE(mutex);
static K_SEM_DEFINE(has_frames, 0, 1);
static atomic_t waiting;
static uint64_t withdrawal_us; /* the earliest of the waiting frames */
static bool must_start;

/* A driver may report a frame after the stop, or never. So each frame names the stop before it. */
static volatile uint32_t stops;

bool quoring_zephyr_has_waiting_frames(void) { return atomic_get(&waiting) > 0; }

/* A frame that has failed still counts. At bus-off, the driver for bxCAN reports an error but keeps
 * the frame, and sends it after the recovery. */
static void on_sent(const struct device *device, int error, void *stop)
{
    ARG_UNUSED(device);
    if (error == 0 && (uintptr_t)stop == stops) atomic_dec(&waiting);
    quoring_task_wake();
}

/* The drivers for bxCAN and M_CAN abort no frame if the stop fails, so only a reset is left. */
static void stop_or_reboot(void)
{
    for (int attempt = 0; attempt < STOP_ATTEMPTS; attempt++) {
        int error = can_stop(controller);
        if (error == 0) must_start = true;
        if (error == 0 || error == -EALREADY) return;
    }
    sys_reboot(SYS_REBOOT_COLD);
}

static bool is_due(uint64_t time_us) { return quoring_zephyr_now_us() + quoring_zephyr_extra_stall_us() >= time_us; }

void quoring_zephyr_withdraw_if_due(void)
{
    k_mutex_lock(&mutex, K_FOREVER);
    if (quoring_zephyr_has_waiting_frames() && is_due(withdrawal_us)) {
        stop_or_reboot();
        stops++;
        atomic_set(&waiting, 0);
    }
    k_mutex_unlock(&mutex);
}

/* A start can fail while the bus is shorted, which is also when frames wait. */
static void start_if_stopped(void)
{
    if (!must_start) return;
    int error = can_start(controller);
    must_start = error != 0 && error != -EALREADY;
}

static void watch(void *first, void *second, void *third)
{
    ARG_UNUSED(first);
    ARG_UNUSED(second);
    ARG_UNUSED(third);
    for (;;) {
        k_sem_take(&has_frames, K_FOREVER);
        /* One long sleep would lose the time of each erase. */
        while (quoring_zephyr_has_waiting_frames() || must_start) {
            /* A new frame ends the pause: the program may have started the controller itself. */
            k_sem_take(&has_frames, K_MSEC(must_start ? START_PAUSE_MS : 1));
            quoring_zephyr_withdraw_if_due();
            start_if_stopped();
        }
    }
}

K_THREAD_DEFINE(quoring_withdrawer, CONFIG_QUORING_WITHDRAWAL_STACK_SIZE, watch, NULL, NULL, NULL,
                K_HIGHEST_APPLICATION_THREAD_PRIO, 0, 0);

static int send_locked(const quoring_can_frame_t *frame, uint8_t flags, uint64_t time_us)
{
    if (is_due(time_us)) return QUORING_E_EXPIRED;
    bool is_first = atomic_inc(&waiting) == 0;
    int result = quoring_zephyr_transmit(frame, flags, on_sent, (void *)(uintptr_t)stops);
    if (result != QUORING_OK) {
        atomic_dec(&waiting);
        return result;
    }
    if (is_first || time_us < withdrawal_us) withdrawal_us = time_us;
    k_sem_give(&has_frames);
    return QUORING_OK;
}

int quoring_zephyr_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    const quoring_can_t *bus = quoring_zephyr_bus();
    if (bus->bit_rate == 0) return QUORING_E_BUS;
    if (frame->size > (flags & bus->flags & QUORING_CAN_FD ? 64 : 8)) return QUORING_E_TOO_LARGE;
    k_mutex_lock(&mutex, K_FOREVER);
    k_sched_lock(); /* no other thread may run between reading the clock and sending */
    int result = send_locked(frame, flags, quoring_withdrawal_time(bus, end_us, LATENCY_US));
    k_sched_unlock();
    k_mutex_unlock(&mutex);
    return result;
}

const volatile uint32_t *quoring_port_withdrawals(int (*send_until)(const quoring_can_frame_t *, uint8_t, uint64_t))
{
    return send_until == quoring_zephyr_can_send_until ? &stops : NULL;
}

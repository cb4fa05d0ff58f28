/* quoring_task.h on FreeRTOS, also on that of ESP-IDF. It leaves the notifications of tasks to the
 * program, and uses the heap only if static allocation is switched off. */
#ifdef ESP_PLATFORM
#include "freertos/FreeRTOS.h"
#include "freertos/semphr.h"
#include "freertos/task.h"
#else
#include "FreeRTOS.h"
#include "semphr.h"
#include "task.h"
#endif

#include "../common/quoring_kernel.h"

#if !configUSE_RECURSIVE_MUTEXES || !INCLUDE_vTaskDelay
#error "Set configUSE_MUTEXES, configUSE_RECURSIVE_MUTEXES and INCLUDE_vTaskDelay to 1 in FreeRTOSConfig.h."
#endif

static SemaphoreHandle_t mutex;
static SemaphoreHandle_t signals[QUORING_SIGNALS];

#if configSUPPORT_STATIC_ALLOCATION
static StaticSemaphore_t mutex_memory;
static StaticSemaphore_t signal_memory[QUORING_SIGNALS];
#define NEW_MUTEX() xSemaphoreCreateRecursiveMutexStatic(&mutex_memory)
#define NEW_SIGNAL(signal) xSemaphoreCreateBinaryStatic(&signal_memory[signal])
#else
#define NEW_MUTEX() xSemaphoreCreateRecursiveMutex()
#define NEW_SIGNAL(signal) xSemaphoreCreateBinary()
#endif

bool quoring_kernel_open(void)
{
    for (int signal = 0; signal < QUORING_SIGNALS; signal++) {
        if (!signals[signal]) signals[signal] = NEW_SIGNAL(signal);
        if (!signals[signal]) return false;
    }
    mutex = NEW_MUTEX();
    return mutex != NULL;
}

void quoring_kernel_lock(void)
{
    /* Without INCLUDE_vTaskSuspend, even this wait ends. */
    while (!xSemaphoreTakeRecursive(mutex, portMAX_DELAY)) {}
}

void quoring_kernel_unlock(void) { xSemaphoreGiveRecursive(mutex); }

void quoring_kernel_signal(int signal) { xSemaphoreGive(signals[signal]); }

void quoring_kernel_wait(int signal, uint32_t us)
{
    xSemaphoreTake(signals[signal], (TickType_t)quoring_wait_ticks(us, 0, 1000000 / configTICK_RATE_HZ));
}

void quoring_kernel_pause(void *context)
{
    (void)context;
    vTaskDelay(1);
}

void quoring_task_wake_from_interrupt(void)
{
    BaseType_t has_woken = pdFALSE;
    if (signals[QUORING_NODE_SIGNAL]) xSemaphoreGiveFromISR(signals[QUORING_NODE_SIGNAL], &has_woken);
    portYIELD_FROM_ISR(has_woken);
}

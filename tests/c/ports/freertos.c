/* A mock of FreeRTOS. The port for ESP-IDF runs on it. */
#include <assert.h>
#include <stdlib.h>

#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/semphr.h"
#include "freertos/task.h"

unsigned uxTaskPriorityGet(TaskHandle_t task) { return 1; }

BaseType_t xTaskCreate(void (*function)(void *), const char *name, uint32_t stack, void *argument, unsigned priority, TaskHandle_t *task)
{
    spawn(function, argument, (int)priority);
    *task = task;
    return pdPASS;
}

QueueHandle_t xQueueCreate(size_t capacity, size_t item_size)
{
    queue_t *queue = malloc(sizeof *queue);
    *queue = (queue_t){.capacity = capacity, .item_size = item_size};
    return queue;
}

BaseType_t xQueueSend(QueueHandle_t queue, const void *item, TickType_t ticks)
{
    assert(masks == 0);
    assert(ticks == 0);
    return queue_put(queue, item);
}

SemaphoreHandle_t xSemaphoreCreateBinaryStatic(StaticSemaphore_t *memory)
{
    *memory = (queue_t){.capacity = 1};
    return memory;
}

SemaphoreHandle_t xSemaphoreCreateRecursiveMutexStatic(StaticSemaphore_t *memory)
{
    *memory = (queue_t){.capacity = 1, .count = 1};
    return memory;
}

BaseType_t xSemaphoreTakeRecursive(SemaphoreHandle_t mutex, TickType_t ticks)
{
    mutex_lock(mutex);
    return pdPASS;
}

BaseType_t xSemaphoreGive(SemaphoreHandle_t semaphore) { return xQueueSend(semaphore, NULL, 0); }
BaseType_t xSemaphoreGiveFromISR(SemaphoreHandle_t semaphore, BaseType_t *has_woken) { return queue_put(semaphore, NULL); }

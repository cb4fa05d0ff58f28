/* A mock of what the port uses of this header. */
#pragma once

typedef queue_t StaticSemaphore_t, *SemaphoreHandle_t;
#define xSemaphoreTake(semaphore, ticks) queue_take(semaphore, NULL, ticks)
#define xSemaphoreGiveRecursive mutex_unlock
SemaphoreHandle_t xSemaphoreCreateBinaryStatic(StaticSemaphore_t *memory);
SemaphoreHandle_t xSemaphoreCreateRecursiveMutexStatic(StaticSemaphore_t *memory);
BaseType_t xSemaphoreTakeRecursive(SemaphoreHandle_t mutex, TickType_t ticks);
BaseType_t xSemaphoreGive(SemaphoreHandle_t semaphore);
BaseType_t xSemaphoreGiveFromISR(SemaphoreHandle_t semaphore, BaseType_t *has_woken);

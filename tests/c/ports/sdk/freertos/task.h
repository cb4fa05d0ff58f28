/* A mock of what the port uses of this header. */
#pragma once

typedef void *TaskHandle_t;
#define vTaskDelay sleep_ticks
unsigned uxTaskPriorityGet(TaskHandle_t task);
BaseType_t xTaskCreate(void (*function)(void *), const char *name, uint32_t stack, void *argument, unsigned priority, TaskHandle_t *task);

/* A mock of what the port uses of this header. */
#pragma once

typedef queue_t *QueueHandle_t;
#define xQueueReceive queue_take
QueueHandle_t xQueueCreate(size_t capacity, size_t item_size);
BaseType_t xQueueSend(QueueHandle_t queue, const void *item, TickType_t ticks);

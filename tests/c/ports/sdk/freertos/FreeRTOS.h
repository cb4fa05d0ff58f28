/* A mock of what the port uses of this header. */
#pragma once
#include "../../scheduler.h"

#define configTICK_RATE_HZ (SECOND / TICK_US)
#define configUSE_RECURSIVE_MUTEXES 1
#define configSUPPORT_STATIC_ALLOCATION 1
#define INCLUDE_vTaskDelay 1

typedef int BaseType_t;
typedef uint32_t TickType_t;
enum { pdFALSE, pdPASS };
#define portMAX_DELAY FOREVER
#define portYIELD_FROM_ISR(has_woken) (void)(has_woken)

typedef int portMUX_TYPE;
#define portMUX_INITIALIZER_UNLOCKED 0
#define portENTER_CRITICAL(guard) ((void)(guard), masks++)
#define portEXIT_CRITICAL(guard) ((void)(guard), masks--)

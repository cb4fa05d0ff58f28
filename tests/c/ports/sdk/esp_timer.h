/* A mock of what the port uses of this header. */
#pragma once
#include "esp_err.h"

#define CONFIG_ESP_TIMER_SUPPORTS_ISR_DISPATCH_METHOD 1
enum { ESP_TIMER_TASK, ESP_TIMER_ISR };
typedef struct { void (*callback)(void *); int dispatch_method; const char *name; } esp_timer_create_args_t;
typedef void *esp_timer_handle_t;
int64_t esp_timer_get_time(void);
esp_err_t esp_timer_create(const esp_timer_create_args_t *settings, esp_timer_handle_t *timer);
esp_err_t esp_timer_start_once(esp_timer_handle_t timer, uint64_t us);
esp_err_t esp_timer_stop(esp_timer_handle_t timer);

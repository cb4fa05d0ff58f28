/* The drivers of ESP-IDF that the output needs, and the ways to crash. */
#include "crashes.h"
#include "driver/gpio.h"
#include "esp_timer.h"
#include "quoring_esp.h"

int masks;

int64_t esp_timer_get_time(void) { return 0; }
esp_err_t esp_timer_start_once(esp_timer_handle_t timer, uint64_t us) { return ESP_OK; }
esp_err_t esp_timer_stop(esp_timer_handle_t timer) { return ESP_OK; }
esp_err_t gpio_config(const gpio_config_t *mode) { return ESP_OK; }

esp_err_t esp_timer_create(const esp_timer_create_args_t *settings, esp_timer_handle_t *timer)
{
    *timer = &masks;
    return ESP_OK;
}

esp_err_t gpio_set_level(gpio_num_t pin, uint32_t level)
{
    is_output_on = level;
    return ESP_OK;
}

void prepare_output(void) { quoring_esp_output(0); }
void drive(void) { quoring_esp_drive_until(UINT64_MAX); }

void panicHandler(void *frame);
void xt_unhandled_exception(void *frame);
void esp_restart_noos(void);
esp_err_t esp_light_sleep_start(void);

static void fail_an_assertion(void) { xt_unhandled_exception(NULL); }
static void let_the_watchdog_bite(void) { panicHandler(NULL); }
static void sleep_lightly(void) { esp_light_sleep_start(); }

void (*const crashes[])(void) = {fail_an_assertion, let_the_watchdog_bite, esp_restart_noos,
                                 sleep_lightly, NULL};

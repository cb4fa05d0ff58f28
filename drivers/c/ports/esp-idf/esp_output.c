/* The output, which a one-shot timer ends. During an erase, only interrupts in RAM run. */
#include "driver/gpio.h"
#include "esp_attr.h"
#include "esp_timer.h"
#include "freertos/FreeRTOS.h"

#include "esp_parts.h"

#if !CONFIG_ESP_TIMER_SUPPORTS_ISR_DISPATCH_METHOD || !CONFIG_GPIO_CTRL_FUNC_IN_IRAM
#error "The output needs CONFIG_ESP_TIMER_SUPPORTS_ISR_DISPATCH_METHOD and CONFIG_GPIO_CTRL_FUNC_IN_IRAM."
#endif

static portMUX_TYPE guard = portMUX_INITIALIZER_UNLOCKED;
static esp_timer_handle_t timer;
static gpio_num_t output;

static void IRAM_ATTR end_output(void *context)
{
    (void)context;
    gpio_set_level(output, 0);
}

int quoring_esp_output(int pin)
{
    const esp_timer_create_args_t settings = {.callback = end_output, .dispatch_method = ESP_TIMER_ISR, .name = "quoring"};
    quoring_esp_drive_until(0);
    if (gpio_set_level((gpio_num_t)pin, 0) != ESP_OK) return QUORING_E_ARGUMENT;
    /* Not gpio_reset_pin(), which pulls the pin up. */
    const gpio_config_t mode = {.pin_bit_mask = 1ull << pin, .mode = GPIO_MODE_OUTPUT};
    if (gpio_config(&mode) != ESP_OK) return QUORING_E_ARGUMENT;
    output = (gpio_num_t)pin;
    quoring_esp_stop.end_output = end_output;
    quoring_esp_check_wrappers();
    return timer || esp_timer_create(&settings, &timer) == ESP_OK ? QUORING_OK : QUORING_E_MEMORY;
}

void quoring_esp_drive_until(uint64_t end_us)
{
    if (!timer) return;
    portENTER_CRITICAL(&guard); /* no other task may run while the timer is stopped */
    esp_timer_stop(timer);
    uint32_t left = quoring_time_left((uint64_t)esp_timer_get_time() + LATENCY_US, end_us, QUORING_LONGEST_DRIVE_US);
    gpio_set_level(output, left > 0);
    if (left > 0 && esp_timer_start_once(timer, left) != ESP_OK) end_output(NULL);
    if (quoring_esp_stop.under_way > 0) end_output(NULL);
    portEXIT_CRITICAL(&guard);
}

/* Frames that must not arrive late. No interrupt may call the driver. So the timer's interrupt only
 * cuts the controller off its pin, and the next poll empties the queue and connects it again. */
#include "driver/gpio.h"
#include "driver/twai.h"
#include "esp_attr.h"
#include "esp_rom_gpio.h"
#include "esp_timer.h"
#include "freertos/FreeRTOS.h"
#include "soc/gpio_reg.h"
#include "soc/gpio_sig_map.h"
#include "soc/soc.h"

#include "esp_parts.h"

static portMUX_TYPE guard = portMUX_INITIALIZER_UNLOCKED;
static esp_timer_handle_t timer;
static uint32_t connection; /* the register that connects the pin, as the driver has set it */
static volatile bool is_waiting, is_cut_off;
static uint64_t withdrawal_us;    /* the earliest of the waiting frames */
static uint32_t frames_of_cluster; /* when the last of them was sent */

static uint32_t register_of_pin(void) { return GPIO_FUNC0_OUT_SEL_CFG_REG + 4 * (uint32_t)quoring_esp_controller.tx_pin; }

/* The pin then shows its own level, which is recessive. */
static void IRAM_ATTR cut_off(void *context)
{
    (void)context;
    if (!is_waiting) return;
    esp_rom_gpio_connect_out_signal((uint32_t)quoring_esp_controller.tx_pin, SIG_GPIO_OUT_IDX, false, false);
    is_cut_off = true;
}

/* Frames leave in order. So ours have left if no more wait than the cluster has sent since. */
static bool have_left(void)
{
    twai_status_info_t status;
    return twai_get_status_info(&status) == ESP_OK && status.msgs_to_tx <= quoring_esp_controller.frames_of_cluster - frames_of_cluster;
}

/* The timer may fire during have_left(). A frame must then wait no more, or the next one would rely
 * on a timer that has run out. */
static void tend(void)
{
    if (is_waiting && !have_left() && !is_cut_off) return;
    if (is_waiting) {
        is_waiting = false;
        esp_timer_stop(timer);
    }
    if (!is_cut_off) return;
    quoring_esp_controller.withdrawals++;
    /* A stop empties the queue, and so does the recovery from bus-off. */
    bool has_stopped = twai_stop() == ESP_OK;
    if (!has_stopped) twai_initiate_recovery();
    REG_WRITE(register_of_pin(), connection);
    is_cut_off = false;
    if (has_stopped) twai_start();
}

static bool prepare(void)
{
    const esp_timer_create_args_t settings = {.callback = cut_off, .dispatch_method = ESP_TIMER_ISR, .name = "quoring_twai"};
    if (timer) return true;
    gpio_set_level((gpio_num_t)quoring_esp_controller.tx_pin, 1);
    connection = REG_READ(register_of_pin());
    quoring_esp_controller.on_poll = tend;
    quoring_esp_stop.cut_off_frames = cut_off;
    quoring_esp_check_wrappers();
    return esp_timer_create(&settings, &timer) == ESP_OK;
}

/* Returns false if it is too late. */
static bool set_timer(uint64_t time_us)
{
    portENTER_CRITICAL(&guard); /* no other task may run while the timer is stopped */
    uint32_t left = quoring_time_left((uint64_t)esp_timer_get_time(), time_us, UINT32_MAX);
    if (left > 0 && (!is_waiting || time_us < withdrawal_us)) {
        is_waiting = true;
        withdrawal_us = time_us;
        esp_timer_stop(timer);
        if (esp_timer_start_once(timer, left) != ESP_OK) cut_off(NULL);
    }
    portEXIT_CRITICAL(&guard);
    return left > 0;
}

int quoring_esp_twai_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    if (quoring_esp_controller.bus.bit_rate == 0) return QUORING_E_BUS;
    if (frame->size > 8) return QUORING_E_TOO_LARGE;
    if (!prepare()) return QUORING_E_MEMORY;
    tend();
    if (!set_timer(quoring_withdrawal_time(&quoring_esp_controller.bus, end_us, LATENCY_US))) return QUORING_E_EXPIRED;
    if (quoring_esp_stop.under_way > 0) return QUORING_E_BUS;
    int result = quoring_esp_transmit(frame, flags);
    if (result == QUORING_OK) frames_of_cluster = quoring_esp_controller.frames_of_cluster;
    return result;
}

const volatile uint32_t *quoring_port_withdrawals(int (*send_until)(const quoring_can_frame_t *, uint8_t, uint64_t))
{
    return send_until == quoring_esp_twai_send_until ? &quoring_esp_controller.withdrawals : NULL;
}

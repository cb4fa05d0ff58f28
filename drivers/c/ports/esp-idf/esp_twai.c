/* CAN. The driver has no callbacks, so a small task waits for its alerts and wakes the node. */
#include <string.h>

#include "driver/twai.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"

#include "esp_parts.h"

/* The cluster leaves the rest of the queue to the program. */
enum { FRAMES_OF_CLUSTER = 2, SENT_FRAMES = 4 };
enum { RECEIVED_FRAMES = 64, WATCHER_STACK = 2048, PASSIVE_ERRORS = 128 };

static const struct {
    uint32_t bit_rate;
    twai_timing_config_t timing;
} timings[] = {
    {50000, TWAI_TIMING_CONFIG_50KBITS()},   {100000, TWAI_TIMING_CONFIG_100KBITS()},
    {125000, TWAI_TIMING_CONFIG_125KBITS()}, {250000, TWAI_TIMING_CONFIG_250KBITS()},
    {500000, TWAI_TIMING_CONFIG_500KBITS()}, {800000, TWAI_TIMING_CONFIG_800KBITS()},
    {1000000, TWAI_TIMING_CONFIG_1MBITS()},
};

quoring_esp_controller_t quoring_esp_controller;

static const quoring_can_t *const bus = &quoring_esp_controller.bus;
static quoring_esp_listener_t *listener;
static TaskHandle_t watcher;

static void watch(void *context)
{
    (void)context;
    for (;;) {
        uint32_t alerts;
        twai_read_alerts(&alerts, portMAX_DELAY);
        quoring_task_wake();
    }
}

int quoring_esp_transmit(const quoring_can_frame_t *frame, uint8_t flags)
{
    twai_message_t message = {.flags = 0, .identifier = frame->id, .data_length_code = frame->size};
    message.extd = (flags & QUORING_CAN_EXTENDED) != 0;
    memcpy(message.data, frame->data, frame->size);
    esp_err_t error = twai_transmit(&message, 0);
    return error == ESP_OK ? QUORING_OK : error == ESP_ERR_TIMEOUT ? QUORING_BUSY : QUORING_E_BUS;
}

static int send_frame(void *context, const quoring_can_frame_t *frame)
{
    (void)context;
    twai_status_info_t status;
    bool is_running = twai_get_status_info(&status) == ESP_OK && status.state == TWAI_STATE_RUNNING;
    if (is_running && status.msgs_to_tx >= FRAMES_OF_CLUSTER) return QUORING_BUSY;
    int result = quoring_esp_transmit(frame, bus->flags);
    if (result == QUORING_OK) quoring_esp_controller.frames_of_cluster++;
    return result;
}

/* The filter cannot tell 11-bit from 29-bit identifiers. */
static int receive_frame(void *context, quoring_can_frame_t *frame)
{
    (void)context;
    twai_message_t message;
    while (twai_receive(&message, 0) == ESP_OK) {
        if (message.rtr) continue;
        uint8_t flags = message.extd ? QUORING_CAN_EXTENDED : 0;
        frame->id = message.identifier;
        frame->size = message.data_length_code < 8 ? message.data_length_code : 8;
        memcpy(frame->data, message.data, frame->size);
        if (quoring_is_own_frame(bus, frame->id, flags)) return QUORING_OK;
        if (listener) listener(frame, flags);
    }
    return QUORING_BUSY;
}

/* After bus-off, the driver waits twice: for the recovery, and then for a start. */
static int bus_state(void *context)
{
    (void)context;
    twai_status_info_t status;
    if (quoring_esp_controller.on_poll) quoring_esp_controller.on_poll();
    if (twai_get_status_info(&status) != ESP_OK) return QUORING_BUS_FAILED;
    if (status.state == TWAI_STATE_BUS_OFF) twai_initiate_recovery();
    if (status.state == TWAI_STATE_STOPPED && twai_start() == ESP_OK) quoring_esp_controller.withdrawals++;
    if (status.state != TWAI_STATE_RUNNING) return QUORING_BUS_OFF;
    bool is_passive = status.tx_error_counter >= PASSIVE_ERRORS || status.rx_error_counter >= PASSIVE_ERRORS;
    return is_passive ? QUORING_BUS_PASSIVE : QUORING_BUS_ACTIVE;
}

void quoring_port_tend_bus(void)
{
    quoring_can_frame_t frame;
    if (!watcher) return;
    bus_state(NULL);
    while (receive_frame(NULL, &frame) == QUORING_OK) {}
}

static const twai_timing_config_t *find_timing(uint32_t bit_rate)
{
    for (size_t row = 0; row < sizeof timings / sizeof *timings; row++) {
        if (timings[row].bit_rate == bit_rate) return &timings[row].timing;
    }
    return NULL;
}

static int install(const twai_timing_config_t *timing, gpio_num_t tx_pin, gpio_num_t rx_pin)
{
    twai_general_config_t general = TWAI_GENERAL_CONFIG_DEFAULT(tx_pin, rx_pin, TWAI_MODE_NORMAL);
    general.tx_queue_len = SENT_FRAMES;
    general.rx_queue_len = RECEIVED_FRAMES;
    general.alerts_enabled = TWAI_ALERT_RX_DATA | TWAI_ALERT_TX_SUCCESS | TWAI_ALERT_BUS_OFF | TWAI_ALERT_BUS_RECOVERED;
#if defined(CONFIG_TWAI_ISR_IN_IRAM) || defined(CONFIG_TWAI_ISR_IN_IRAM_LEGACY) /* the component selects them */
    general.intr_flags |= ESP_INTR_FLAG_IRAM; /* it then receives during an erase */
#endif
    int shift = bus->flags & QUORING_CAN_EXTENDED ? 3 : 21;
    const twai_filter_config_t filter = {
        .acceptance_code = bus->first_id << shift,
        .acceptance_mask = listener ? UINT32_MAX : ~(QUORING_CAN_MASK << shift), /* the ignored bits */
        .single_filter = true,
    };
    if (twai_driver_install(&general, timing, &filter) != ESP_OK) return QUORING_E_BUS;
    quoring_esp_controller.tx_pin = tx_pin;
    if (xTaskCreate(watch, "quoring_twai", WATCHER_STACK, NULL, uxTaskPriorityGet(NULL), &watcher) != pdPASS) {
        twai_driver_uninstall();
        return QUORING_E_MEMORY;
    }
    return twai_start() == ESP_OK ? QUORING_OK : QUORING_E_BUS;
}

int quoring_esp_twai(quoring_can_t *can, int tx_pin, int rx_pin, quoring_esp_listener_t *new_listener)
{
    const twai_timing_config_t *timing = find_timing(can->bit_rate);
    if (!timing || (can->flags & QUORING_CAN_FD)) return QUORING_E_BUS;
    can->option.size = sizeof *can;
    can->keeps_order = true;
    can->send = send_frame;
    can->receive = receive_frame;
    can->state = bus_state;
    quoring_esp_controller.bus = *can;
    listener = new_listener;
    return watcher ? QUORING_OK : install(timing, (gpio_num_t)tx_pin, (gpio_num_t)rx_pin);
}

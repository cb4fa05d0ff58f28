/* ESP-NOW. Its callback runs in the Wi-Fi task, which must not block. */
#include <string.h>

#include "esp_now.h"
#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"

#include "quoring_esp.h"

enum { MESSAGE_BYTES = 240, RECEIVED_MESSAGES = 16 };

typedef struct {
    uint8_t size;
    uint8_t bytes[MESSAGE_BYTES];
} datagram_t;

static const esp_now_peer_info_t everybody = {.peer_addr = {255, 255, 255, 255, 255, 255}, .ifidx = WIFI_IF_STA};
static QueueHandle_t received;

static void on_message(const esp_now_recv_info_t *sender, const uint8_t *bytes, int size)
{
    (void)sender;
    if (size <= 0 || size > MESSAGE_BYTES) return;
    datagram_t datagram = {.size = (uint8_t)size};
    memcpy(datagram.bytes, bytes, datagram.size);
    xQueueSend(received, &datagram, 0);
    quoring_task_wake();
}

static int send_message(void *context, uint8_t to, const void *message, size_t size)
{
    (void)context;
    (void)to;
    esp_err_t error = esp_now_send(everybody.peer_addr, message, size);
    return error == ESP_OK ? QUORING_OK : error == ESP_ERR_ESPNOW_NO_MEM ? QUORING_BUSY : QUORING_E_BUS;
}

static size_t receive_message(void *context, void *message, size_t size)
{
    (void)context;
    datagram_t datagram;
    if (!xQueueReceive(received, &datagram, 0)) return 0;
    if (size > datagram.size) size = datagram.size;
    memcpy(message, datagram.bytes, size);
    return size;
}

int quoring_esp_now(quoring_config_t *config)
{
    if (config->frame == 0) config->frame = MESSAGE_BYTES;
    if (config->frame > MESSAGE_BYTES) return QUORING_E_FRAME;
    if (!received) received = xQueueCreate(RECEIVED_MESSAGES, sizeof(datagram_t));
    if (!received) return QUORING_E_MEMORY;
    if (esp_now_init() != ESP_OK || esp_now_register_recv_cb(on_message) != ESP_OK) return QUORING_E_BUS;
    esp_err_t error = esp_now_add_peer(&everybody);
    if (error != ESP_OK && error != ESP_ERR_ESPNOW_EXIST) return QUORING_E_BUS;
    config->link = (quoring_link_t){.send = send_message, .receive = receive_message};
    config->link_needs_key = true;
    return QUORING_OK;
}

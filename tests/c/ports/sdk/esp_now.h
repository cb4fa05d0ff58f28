/* A mock of what the port uses of this header. */
#pragma once
#include "esp_err.h"

enum { WIFI_IF_STA, ESP_ERR_ESPNOW_NO_MEM = 0x3067, ESP_ERR_ESPNOW_NOT_FOUND = 0x3069, ESP_ERR_ESPNOW_EXIST = 0x306B };
typedef struct { uint8_t peer_addr[6]; int ifidx; } esp_now_peer_info_t;
typedef struct esp_now_recv_info esp_now_recv_info_t;
typedef void (*esp_now_recv_cb_t)(const esp_now_recv_info_t *sender, const uint8_t *bytes, int size);
esp_err_t esp_now_init(void);
esp_err_t esp_now_register_recv_cb(esp_now_recv_cb_t callback);
esp_err_t esp_now_add_peer(const esp_now_peer_info_t *peer);
esp_err_t esp_now_send(const uint8_t *address, const uint8_t *bytes, size_t size);

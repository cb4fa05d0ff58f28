/* A mock of what the port uses of this header. */
#pragma once
#include "gpio.h"

#define CONFIG_TWAI_ISR_IN_IRAM 1
enum { TWAI_MODE_NORMAL, ESP_INTR_FLAG_IRAM = 1 << 10 };
enum { TWAI_STATE_STOPPED, TWAI_STATE_RUNNING, TWAI_STATE_BUS_OFF, TWAI_STATE_RECOVERING };
enum { TWAI_ALERT_TX_SUCCESS = 2, TWAI_ALERT_RX_DATA = 4, TWAI_ALERT_BUS_RECOVERED = 0x40, TWAI_ALERT_BUS_OFF = 0x2000 };
typedef struct { uint32_t flags, extd, rtr, identifier; uint8_t data_length_code, data[8]; } twai_message_t;
typedef struct { int tx_io, rx_io, mode; uint32_t tx_queue_len, rx_queue_len, alerts_enabled; int intr_flags; } twai_general_config_t;
typedef struct { uint32_t bit_rate; } twai_timing_config_t;
typedef struct { uint32_t acceptance_code, acceptance_mask; bool single_filter; } twai_filter_config_t;
typedef struct { int state; uint32_t msgs_to_tx, tx_error_counter, rx_error_counter; } twai_status_info_t;

#define TWAI_GENERAL_CONFIG_DEFAULT(tx, rx, mode) {tx, rx, mode, 5, 5, 0, 0}
#define TWAI_TIMING_CONFIG_50KBITS() {50000}
#define TWAI_TIMING_CONFIG_100KBITS() {100000}
#define TWAI_TIMING_CONFIG_125KBITS() {125000}
#define TWAI_TIMING_CONFIG_250KBITS() {250000}
#define TWAI_TIMING_CONFIG_500KBITS() {500000}
#define TWAI_TIMING_CONFIG_800KBITS() {800000}
#define TWAI_TIMING_CONFIG_1MBITS() {1000000}

esp_err_t twai_driver_install(const twai_general_config_t *general, const twai_timing_config_t *timing, const twai_filter_config_t *filter);
esp_err_t twai_driver_uninstall(void);
esp_err_t twai_start(void);
esp_err_t twai_stop(void);
esp_err_t twai_initiate_recovery(void);
esp_err_t twai_get_status_info(twai_status_info_t *status);
esp_err_t twai_read_alerts(uint32_t *alerts, uint32_t ticks);
esp_err_t twai_transmit(const twai_message_t *message, uint32_t ticks);
esp_err_t twai_receive(twai_message_t *message, uint32_t ticks);

/* What the files of the port share. */
#ifndef QUORING_ESP_PARTS_H
#define QUORING_ESP_PARTS_H

#include "../common/quoring_port.h"
#include "quoring_esp.h"

/* A timer is set earlier by this, for the time that its start and its interrupt take. */
enum { LATENCY_US = 1000 };

/* What esp_stop.c does when the timers stop. The functions are in RAM, or NULL. */
typedef struct {
    void (*end_output)(void *context);
    void (*cut_off_frames)(void *context);
    volatile uint32_t under_way; /* panics, restarts and sleeps; the other core may keep running */
} quoring_esp_stop_t;

extern quoring_esp_stop_t quoring_esp_stop;

/* Warns on the console if a panic would not reach the port. */
void quoring_esp_check_wrappers(void);

typedef struct {
    quoring_can_t bus; /* its `bit_rate` is 0 before quoring_esp_twai() */
    int tx_pin;
    uint32_t frames_of_cluster; /* that the driver has taken; it wraps */
    volatile uint32_t withdrawals; /* also counts the restarts after bus-off, which empty the queue */
    void (*on_poll)(void);
} quoring_esp_controller_t;

extern quoring_esp_controller_t quoring_esp_controller;

int quoring_esp_transmit(const quoring_can_frame_t *frame, uint8_t flags);

#endif

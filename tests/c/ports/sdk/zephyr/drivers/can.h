/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

enum { CAN_MAX_DLEN = 8, CAN_STD_ID_MASK = 0x7FF, CAN_EXT_ID_MASK = 0x1FFFFFFF, CAN_FILTER_IDE = 1 };
enum { CAN_FRAME_IDE = 1, CAN_FRAME_RTR = 2, CAN_FRAME_FDF = 4, CAN_FRAME_BRS = 8 };
enum can_state { CAN_STATE_ERROR_ACTIVE, CAN_STATE_ERROR_WARNING, CAN_STATE_ERROR_PASSIVE, CAN_STATE_BUS_OFF, CAN_STATE_STOPPED };
struct can_frame { uint32_t id; uint8_t dlc, flags, data[CAN_MAX_DLEN]; };
struct can_filter { uint32_t id, mask; uint8_t flags; };
typedef void (*can_tx_callback_t)(const struct device *device, int error, void *context);
typedef void (*can_rx_callback_t)(const struct device *device, struct can_frame *frame, void *context);

#define can_bytes_to_dlc(size) (size)
uint8_t can_dlc_to_bytes(uint8_t code);
int can_set_bitrate(const struct device *device, uint32_t bit_rate);
int can_start(const struct device *device);
int can_stop(const struct device *device);
int can_get_state(const struct device *device, enum can_state *state, void *errors);
int can_add_rx_filter(const struct device *device, can_rx_callback_t callback, void *context, const struct can_filter *filter);
void can_remove_rx_filter(const struct device *device, int id);
int can_send(const struct device *device, const struct can_frame *frame, k_timeout_t timeout, can_tx_callback_t callback, void *context);

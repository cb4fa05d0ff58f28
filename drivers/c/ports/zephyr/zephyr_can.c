/* CAN. Zephyr promises no order among the frames in a controller, so it gets one at a time. */
#include <string.h>
#include <zephyr/drivers/can.h>
#include <zephyr/kernel.h>

#include "zephyr_parts.h"

#if DT_HAS_CHOSEN(zephyr_canbus)

/* At bus-off, a driver may drop a frame without its callback. */
enum { LOST_AFTER_US = 500000 };

static const struct device *const controller = DEVICE_DT_GET(DT_CHOSEN(zephyr_canbus));
static K_SEM_DEFINE(may_send, 1, 1);
K_MSGQ_DEFINE(quoring_received, sizeof(struct can_frame), CONFIG_QUORING_CAN_FRAMES, 4);
static uint64_t last_send_us;
static uint64_t next_start_us; /* 0 unless the first start has failed */
static quoring_can_t bus;
static quoring_zephyr_listener_t *listener;
static int filter_ids[2] = {-1, -1};

const quoring_can_t *quoring_zephyr_bus(void) { return &bus; }

static void convert(const struct can_frame *message, quoring_can_frame_t *frame)
{
    size_t limit = message->flags & CAN_FRAME_FDF ? sizeof message->data : 8;
    frame->id = message->id;
    frame->size = (uint8_t)MIN(can_dlc_to_bytes(message->dlc), limit);
    memcpy(frame->data, message->data, frame->size);
}

static void on_received(const struct device *device, struct can_frame *frame, void *context)
{
    ARG_UNUSED(device);
    ARG_UNUSED(context);
    if (frame->flags & CAN_FRAME_RTR) return;
    k_msgq_put(&quoring_received, frame, K_NO_WAIT);
    quoring_task_wake();
}

static void on_any_received(const struct device *device, struct can_frame *message, void *context)
{
    uint8_t flags = (message->flags & CAN_FRAME_IDE ? QUORING_CAN_EXTENDED : 0) | (message->flags & CAN_FRAME_FDF ? QUORING_CAN_FD : 0);
    if (quoring_is_own_frame(&bus, message->id, flags)) {
        on_received(device, message, context);
    } else if (!(message->flags & CAN_FRAME_RTR)) {
        quoring_can_frame_t frame;
        convert(message, &frame);
        listener(&frame, flags);
    }
}

int quoring_zephyr_transmit(const quoring_can_frame_t *frame, uint8_t flags, quoring_zephyr_sent_t *on_sent, void *context)
{
    struct can_frame message = {.id = frame->id, .dlc = can_bytes_to_dlc(frame->size)};
    if (flags & QUORING_CAN_EXTENDED) message.flags |= CAN_FRAME_IDE;
    if (flags & QUORING_CAN_FD) message.flags |= CAN_FRAME_FDF | (bus.data_bit_rate > bus.bit_rate ? CAN_FRAME_BRS : 0);
    memcpy(message.data, frame->data, frame->size);
    /* Without a callback, it would wait until another device acknowledges the frame. */
    int error = can_send(controller, &message, K_NO_WAIT, on_sent, context);
    return error == 0 ? QUORING_OK : error == -EAGAIN ? QUORING_BUSY : QUORING_E_BUS;
}

static void on_sent(const struct device *device, int error, void *context)
{
    ARG_UNUSED(device);
    ARG_UNUSED(error);
    ARG_UNUSED(context);
    k_sem_give(&may_send);
    quoring_task_wake();
}

static int send_frame(void *context, const quoring_can_frame_t *frame)
{
    ARG_UNUSED(context);
    uint64_t now = quoring_zephyr_now_us();
    if (k_sem_take(&may_send, K_NO_WAIT) != 0 && now - last_send_us < LOST_AFTER_US) return QUORING_BUSY;
    last_send_us = now;
    int result = quoring_zephyr_transmit(frame, bus.flags, on_sent, NULL);
    if (result != QUORING_OK) k_sem_give(&may_send);
    return result;
}

static int receive_frame(void *context, quoring_can_frame_t *frame)
{
    ARG_UNUSED(context);
    struct can_frame message;
    if (k_msgq_get(&quoring_received, &message, K_NO_WAIT) != 0) return QUORING_BUSY;
    convert(&message, frame);
    return QUORING_OK;
}

/* A start fails with -EIO while the bus is shorted. The node must continue when that is over. */
static int try_start(void)
{
    int error = can_start(controller);
    next_start_us = error == -EIO ? quoring_zephyr_now_us() + START_PAUSE_MS * USEC_PER_MSEC : 0;
    return error == -EIO ? 0 : error;
}

/* The drivers recover from bus-off, unless the program has chosen CAN_MODE_MANUAL_RECOVERY. */
static int bus_state(void *context)
{
    ARG_UNUSED(context);
    if (next_start_us != 0 && quoring_zephyr_now_us() >= next_start_us) try_start();
    enum can_state state;
    if (can_get_state(controller, &state, NULL) != 0 || state == CAN_STATE_STOPPED) return QUORING_BUS_FAILED;
    if (state == CAN_STATE_BUS_OFF) return QUORING_BUS_OFF;
    return state == CAN_STATE_ERROR_PASSIVE ? QUORING_BUS_PASSIVE : QUORING_BUS_ACTIVE;
}

void quoring_port_tend_bus(void) { bus_state(NULL); }

static int start_controller(const quoring_can_t *can)
{
    int error = can_set_bitrate(controller, can->bit_rate);
    if (error == -EBUSY) return 0; /* it runs already */
#ifdef CONFIG_CAN_FD_MODE
    bool is_fd = can->flags & QUORING_CAN_FD;
    if (error == 0 && is_fd) error = can_set_mode(controller, CAN_MODE_FD);
    if (error == 0 && is_fd && can->data_bit_rate > can->bit_rate) error = can_set_bitrate_data(controller, can->data_bit_rate);
#endif
    return error == 0 ? try_start() : error;
}

/* Opens the controller with one or two filters. */
static int open_with(quoring_can_t *can, can_rx_callback_t callback, const struct can_filter *filters, size_t count)
{
    if ((can->flags & QUORING_CAN_FD) && CAN_MAX_DLEN < 64) return QUORING_E_BUS; /* it needs CONFIG_CAN_FD_MODE */
    if (!device_is_ready(controller)) return QUORING_E_BUS;
    for (size_t at = 0; at < ARRAY_SIZE(filter_ids); at++) {
        if (filter_ids[at] >= 0) can_remove_rx_filter(controller, filter_ids[at]);
        filter_ids[at] = -1;
    }
    bus = *can;
    for (size_t at = 0; at < count; at++) {
        filter_ids[at] = can_add_rx_filter(controller, callback, NULL, &filters[at]);
        if (filter_ids[at] < 0) return QUORING_E_BUS;
    }
    if (start_controller(can) != 0) return QUORING_E_BUS;
    can->option.size = sizeof *can;
    can->keeps_order = true;
    can->send = send_frame;
    can->receive = receive_frame;
    can->state = bus_state;
    return QUORING_OK;
}

int quoring_zephyr_can(quoring_can_t *can)
{
    bool is_extended = can->flags & QUORING_CAN_EXTENDED;
    const struct can_filter filter = {
        .id = can->first_id,
        .mask = QUORING_CAN_MASK & (is_extended ? CAN_EXT_ID_MASK : CAN_STD_ID_MASK),
        .flags = is_extended ? CAN_FILTER_IDE : 0,
    };
    return open_with(can, on_received, &filter, 1);
}

int quoring_zephyr_can_with_listener(quoring_can_t *can, quoring_zephyr_listener_t *new_listener)
{
    const struct can_filter filters[] = {{.flags = 0}, {.flags = CAN_FILTER_IDE}};
    if (!new_listener) return quoring_zephyr_can(can);
    listener = new_listener;
    return open_with(can, on_any_received, filters, ARRAY_SIZE(filters));
}

#endif

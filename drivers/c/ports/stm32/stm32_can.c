/* The queue of received frames and the bit timing. The header for each kind of controller provides
 * start_controller(), acknowledge_interrupt(), take_frame(), give_frame(), bus_state(), encode(),
 * full_mailboxes(), identifier_in() and empty_mailboxes(). */
#include <string.h>

#include "stm32_chip.h"

/* Received frames that can wait for the next poll: a power of two. */
#ifndef QUORING_STM32_FRAMES
#define QUORING_STM32_FRAMES 32
#endif

/* The sample points, in thousandths of a bit. One that the program states must be met exactly. */
#ifdef QUORING_STM32_SAMPLE_POINT
enum { SAMPLE_POINT = QUORING_STM32_SAMPLE_POINT, IS_SAMPLE_POINT_STATED = true };
#if QUORING_STM32_SAMPLE_POINT < 700 || QUORING_STM32_SAMPLE_POINT > 900
#error "QUORING_STM32_SAMPLE_POINT counts thousandths of a bit, from 700 to 900. Write 800 for 80 %."
#endif
#else
enum { SAMPLE_POINT = 875, IS_SAMPLE_POINT_STATED = false };
#endif

#ifdef QUORING_STM32_DATA_SAMPLE_POINT
enum { DATA_SAMPLE_POINT = QUORING_STM32_DATA_SAMPLE_POINT, IS_DATA_SAMPLE_POINT_STATED = true };
#if QUORING_STM32_DATA_SAMPLE_POINT < 700 || QUORING_STM32_DATA_SAMPLE_POINT > 900
#error "QUORING_STM32_DATA_SAMPLE_POINT counts thousandths of a bit, from 700 to 900. Write 800 for 80 %."
#endif
#else
enum { DATA_SAMPLE_POINT = 750, IS_DATA_SAMPLE_POINT_STATED = false };
#endif

/* A bit has one quantum for its edge, and some before and after the sample. */
typedef struct {
    uint32_t prescaler; /* 0 if the rate is impossible */
    uint32_t before;
    uint32_t after;
} timing_t;

enum { MAILBOXES = 3 };

static quoring_can_t bus;
static quoring_stm32_listener_t *listener;
static quoring_can_frame_t queue[QUORING_STM32_FRAMES];
static volatile uint32_t queued; /* the interrupt advances it */
static volatile uint32_t taken;  /* the node advances it */

/* Finds the timing with the most quanta that gives exactly this rate. */
static timing_t find_timing(uint32_t clock_hz, uint32_t bit_rate, uint32_t most_quanta, uint32_t point, bool is_stated)
{
    uint32_t cycles = bit_rate != 0 && clock_hz % bit_rate == 0 ? clock_hz / bit_rate : 0;
    for (uint32_t quanta = most_quanta; quanta >= 8; quanta--) {
        uint32_t thousandths = quanta * (1000 - point);
        uint32_t after = thousandths < 2000 ? 2 : thousandths / 1000;
        if (is_stated && after * 1000 != thousandths) continue;
        if (cycles % quanta == 0) return (timing_t){cycles / quanta, quanta - 1 - after, after};
    }
    return (timing_t){0, 0, 0};
}

/* Waits until the controller has changed its mode, which takes a frame at most. */
static bool reaches(uint32_t address, uint32_t mask, uint32_t value)
{
    for (uint32_t tries = 0; tries < 1000000; tries++) {
        if ((get(address) & mask) == value) return true;
    }
    return false;
}

/* The memory of the controllers takes only whole words. Those after the data are padding. */
static void put_data(uint32_t address, const quoring_can_frame_t *frame, uint32_t size)
{
    for (uint32_t at = 0; at < size; at += 4) {
        uint32_t word = 0;
        if (at < frame->size) memcpy(&word, frame->data + at, frame->size - at < 4 ? frame->size - at : 4);
        put(address + at, word);
    }
}

static void get_data(uint32_t address, quoring_can_frame_t *frame)
{
    for (uint32_t at = 0; at < frame->size; at += 4) {
        uint32_t word = get(address + at);
        memcpy(frame->data + at, &word, 4);
    }
}

#if defined(QUORING_STM32F1) || defined(QUORING_STM32F4) || defined(QUORING_STM32L4)
#include "stm32_bxcan.h"
#else
#include "stm32_fdcan.h"
#endif

void quoring_stm32_can_interrupt(void)
{
    quoring_can_frame_t frame;
    uint8_t flags;
    acknowledge_interrupt();
    while (take_frame(&frame, &flags)) {
        if (!quoring_is_own_frame(&bus, frame.id, flags)) {
            if (listener) listener(&frame, flags);
        } else if (queued - taken < QUORING_STM32_FRAMES) {
            queue[queued % QUORING_STM32_FRAMES] = frame;
            queued++;
        }
    }
    quoring_stm32_wake();
}

int quoring_stm32_can_send(const quoring_can_frame_t *frame, uint8_t flags)
{
    if (bus.bit_rate == 0) return QUORING_E_BUS;
    if (frame->size > (flags & bus.flags & QUORING_CAN_FD ? 64 : 8)) return QUORING_E_TOO_LARGE;
    uint32_t mask = mask_interrupts();
    bool is_taken = give_frame(frame, flags);
    restore_interrupts(mask);
    return is_taken ? QUORING_OK : QUORING_BUSY;
}

const quoring_can_t *quoring_stm32_bus(void) { return &bus; }

bool quoring_stm32_can_holds(uint32_t id, uint8_t flags)
{
    for (uint32_t number = 0; number < MAILBOXES; number++) {
        if ((full_mailboxes() >> number & 1) && identifier_in(number) == encode(id, flags)) return true;
    }
    return false;
}

void quoring_stm32_can_withdraw(void)
{
    if (bus.bit_rate == 0) return;
    uint32_t mask = mask_interrupts();
    if (full_mailboxes() != 0) empty_mailboxes();
    restore_interrupts(mask);
}

static int send_frame(void *context, const quoring_can_frame_t *frame)
{
    (void)context;
    /* The last of the three mailboxes is for the program. */
    uint32_t full = full_mailboxes();
    bool has_two = full & (full - 1);
    return has_two ? QUORING_BUSY : quoring_stm32_can_send(frame, bus.flags);
}

static int receive_frame(void *context, quoring_can_frame_t *frame)
{
    (void)context;
    if (taken == queued) return QUORING_BUSY;
    barrier();
    *frame = queue[taken % QUORING_STM32_FRAMES];
    barrier();
    taken++;
    return QUORING_OK;
}

int quoring_stm32_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *new_listener)
{
    bus = *can;
    listener = new_listener;
    taken = queued;
    if (!start_controller(clock_hz)) return QUORING_E_BUS;
    can->option.size = sizeof *can;
    can->keeps_order = true;
    can->send = send_frame;
    can->receive = receive_frame;
    can->state = bus_state;
    return QUORING_OK;
}

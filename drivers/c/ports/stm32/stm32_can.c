/* The receive queues and the bit timing. The header for each kind of controller provides
 * stop_controller(), start_controller(), acknowledge_interrupt(), take_frame(), give_frame(),
 * has_ignored_frame(), bus_state(), encode(), full_mailboxes(), identifier_in(), empty_mailboxes(),
 * and for the command FIFO add_command_filter(), remove_command_filters() and take_command(). */
#include <string.h>

#include "stm32_chip.h"

/* In these families, only some chips with CAN have a second controller. */
#ifdef QUORING_STM32_SECOND_CAN
#if defined(QUORING_STM32F1) && !defined(STM32F105xC) && !defined(STM32F107xC)
#error "Only the F105 and F107 have a second CAN controller. For them, define STM32F105xC or STM32F107xC."
#elif defined(QUORING_STM32L4) && !defined(STM32L496xx) && !defined(STM32L4A6xx)
#error "Only the L496 and L4A6 have a second CAN controller. For them, define STM32L496xx or STM32L4A6xx."
#elif defined(QUORING_STM32G4) && !defined(STM32G471xx) && !defined(STM32G473xx) && !defined(STM32G474xx) && \
    !defined(STM32G483xx) && !defined(STM32G484xx) && !defined(STM32G491xx) && !defined(STM32G4A1xx)
#error "Only the G47x, G48x, G491 and G4A1 have a second CAN controller. Define the chip, such as STM32G474xx."
#endif
#endif

/* Received frames of one bus that can wait for the next poll: a power of two. */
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

/* What the port keeps for one controller. */
typedef struct {
    quoring_can_t bus;
    quoring_stm32_listener_t *listener;
    /* These are NULL or 0 without a command FIFO, whose code is then not linked. */
    bool (*take_command)(controller_t controller, quoring_can_frame_t *frame, uint8_t *flags);
    void (*on_overrun)(void);
    uint32_t command_banks; /* of bxCAN, one bit each */
    volatile uint32_t queued; /* the interrupt advances it */
    volatile uint32_t taken;  /* the node advances it */
    quoring_can_frame_t queue[QUORING_STM32_FRAMES];
} driver_t;

static driver_t drivers[CONTROLLERS];
static volatile bool has_handler; /* quoring_stm32_can_interrupt() has run since the last start */

static driver_t *driver_of(controller_t controller) { return IS_SECOND(controller) ? drivers + 1 : drivers; }

/* Never raise it as a test: a handler that checks the controller's flags would skip the port. */
static void enable_interrupt(uint32_t number) { put(NVIC_ISER + number / 32 * 4, 1u << number % 32); }

/* A slow division for the setup. A Cortex-M0 has no instruction for it, and the compiler's function
 * takes 270 bytes of flash. */
NOT_INLINED static uint32_t divide(uint32_t dividend, uint32_t divisor)
{
    uint32_t quotient = 0;
    for (int bit = 31; bit >= 0; bit--) {
        if (dividend >> bit < divisor) continue;
        dividend -= divisor << bit;
        quotient |= 1u << bit;
    }
    return quotient;
}

/* Finds the timing with the most quanta that gives exactly this rate. */
static timing_t find_timing(uint32_t clock_hz, uint32_t bit_rate, uint32_t most_quanta, uint32_t point, bool is_stated)
{
    uint32_t cycles = divide(clock_hz, bit_rate);
    if (cycles * bit_rate != clock_hz || bit_rate == 0) cycles = 0;
    for (uint32_t quanta = most_quanta; quanta >= 8; quanta--) {
        uint32_t thousandths = quanta * (1000 - point);
        uint32_t after = thousandths < 2000 ? 2 : divide(thousandths, 1000);
        if (is_stated && after * 1000 != thousandths) continue;
        uint32_t prescaler = divide(cycles, quanta);
        if (prescaler * quanta == cycles) return (timing_t){prescaler, quanta - 1 - after, after};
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

static uint32_t all_bits(uint8_t flags) { return flags & QUORING_CAN_EXTENDED ? 0x1FFFFFFF : 0x7FF; }

#if defined(QUORING_STM32F1) || defined(QUORING_STM32F4) || defined(QUORING_STM32L4)
#include "stm32_bxcan.h"
#else
#include "stm32_fdcan.h"
#endif

/* Passes one frame on to the node or the listener. Returns false if there was none. */
static bool pass_frame(controller_t controller)
{
    driver_t *driver = driver_of(controller);
    quoring_can_frame_t frame;
    uint8_t flags = 0;
    /* A handler with a higher priority could take the same frame, or empty the FIFO. */
    uint32_t mask = mask_interrupts();
    /* Commands come first, so that none is overtaken by the log entry that a leader made of it. */
    bool has_frame = (driver->take_command && driver->take_command(controller, &frame, &flags)) ||
                     take_frame(controller, 0, &frame, &flags);
    bool is_own = has_frame && quoring_is_own_frame(&driver->bus, frame.id, flags);
    if (is_own && driver->queued - driver->taken < QUORING_STM32_FRAMES) {
        driver->queue[driver->queued % QUORING_STM32_FRAMES] = frame;
        driver->queued++;
    }
    restore_interrupts(mask);
    if (has_frame && !is_own && driver->listener) driver->listener(&frame, flags);
    return has_frame;
}

/* The controllers take turns, so that a flood on one bus does not fill the FIFO of the other. */
void quoring_stm32_can_interrupt(void)
{
    has_handler = true;
    acknowledge_interrupt(FIRST);
    if (CONTROLLERS == 2) acknowledge_interrupt(SECOND);
    for (bool has_passed = true; has_passed;) {
        has_passed = pass_frame(FIRST);
        if (CONTROLLERS == 2 && pass_frame(SECOND)) has_passed = true;
    }
    quoring_stm32_wake();
}

const quoring_can_t *quoring_stm32_bus(controller_t controller) { return &driver_of(controller)->bus; }

bool quoring_stm32_can_holds(uint32_t id, uint8_t flags, controller_t controller)
{
    for (uint32_t number = 0; number < MAILBOXES; number++) {
        if ((full_mailboxes(controller) >> number & 1) && identifier_in(controller, number) == encode(id, flags)) return true;
    }
    return false;
}

static int send_on(controller_t controller, const quoring_can_frame_t *frame, uint8_t flags)
{
    const quoring_can_t *bus = &driver_of(controller)->bus;
    if (bus->bit_rate == 0) return QUORING_E_BUS;
    if (frame->size > (flags & bus->flags & QUORING_CAN_FD ? 64 : 8)) return QUORING_E_TOO_LARGE;
    uint32_t mask = mask_interrupts();
    bool is_taken = give_frame(controller, frame, flags);
    restore_interrupts(mask);
    return is_taken ? QUORING_OK : QUORING_BUSY;
}

static void withdraw_from(controller_t controller)
{
    if (driver_of(controller)->bus.bit_rate == 0) return;
    uint32_t mask = mask_interrupts();
    if (full_mailboxes(controller) != 0) empty_mailboxes(controller);
    restore_interrupts(mask);
}

void quoring_stm32_can_withdraw(void)
{
    withdraw_from(FIRST);
    if (CONTROLLERS == 2) withdraw_from(SECOND);
}

static int send_frame(controller_t controller, const quoring_can_frame_t *frame)
{
    /* The last of the three mailboxes is for the program. */
    uint32_t full = full_mailboxes(controller);
    bool has_two = full & (full - 1);
    return has_two ? QUORING_BUSY : quoring_stm32_send_on(controller, frame, driver_of(controller)->bus.flags);
}

static int receive_frame(controller_t controller, quoring_can_frame_t *frame)
{
    driver_t *driver = driver_of(controller);
    if (driver->taken == driver->queued) return QUORING_BUSY;
    barrier();
    *frame = driver->queue[driver->taken % QUORING_STM32_FRAMES];
    barrier();
    driver->taken++;
    return QUORING_OK;
}

/* One call into the port proves that the handler exists; it may defer that call to a task. It can
 * run between the two tests, so `has_handler` comes last. */
static int state_of(controller_t controller)
{
    int state = bus_state(controller);
    return has_ignored_frame(controller) && !has_handler ? refuse(NO_CAN_HANDLER, QUORING_BUS_FAILED) : state;
}

static int start(controller_t controller, quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener)
{
    driver_t *driver = driver_of(controller);
    /* An interrupt could start the controller again before it is stopped permanently. */
    uint32_t mask = mask_interrupts();
    bool is_stopped = stop_controller(controller);
    driver->bus = *can;
    driver->listener = listener;
    driver->take_command = NULL;
    driver->taken = driver->queued;
    has_handler = false;
    restore_interrupts(mask);
    refusal_t refusal = is_stopped ? start_controller(controller, clock_hz) : CAN_IS_OFF;
    if (refusal != NO_REFUSAL) return refuse(refusal, QUORING_E_BUS);
    can->option.size = sizeof *can;
    can->keeps_order = true;
    return QUORING_OK;
}

/* Each controller has its own callbacks, because `context` belongs to the program. */
static int send_on_first(void *context, const quoring_can_frame_t *frame)
{
    (void)context;
    return send_frame(FIRST, frame);
}

static int receive_on_first(void *context, quoring_can_frame_t *frame)
{
    (void)context;
    return receive_frame(FIRST, frame);
}

static int state_of_first(void *context)
{
    (void)context;
    return state_of(FIRST);
}

int quoring_stm32_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener)
{
    int result = start(FIRST, can, clock_hz, listener);
    if (result != QUORING_OK) return result;
    can->send = send_on_first;
    can->receive = receive_on_first;
    can->state = state_of_first;
    return QUORING_OK;
}

static int filter_commands(uint8_t bus, uint32_t id, uint32_t id_mask, uint8_t flags, void (*on_overrun)(void))
{
    controller_t controller = bus == 0 ? FIRST : SECOND;
    driver_t *driver = driver_of(controller);
    if (!on_overrun) return QUORING_E_CALLBACK;
    if (bus >= CONTROLLERS || driver->bus.bit_rate == 0 || !driver->listener) return refuse(NO_LISTENER, QUORING_E_BUS);
    uint32_t mask = mask_interrupts();
    bool is_added = add_command_filter(controller, id, id_mask, flags);
    /* Commands in both FIFOs would lose their order. */
    if (!is_added) remove_command_filters(controller);
    driver->on_overrun = on_overrun;
    driver->take_command = take_command;
    restore_interrupts(mask);
    return is_added ? QUORING_OK : refuse(NO_FREE_FILTER, QUORING_E_TOO_LARGE);
}

int quoring_stm32_command_filter(uint8_t bus, uint32_t id, uint8_t flags, void (*on_overrun)(void))
{
    return filter_commands(bus, id, all_bits(flags), flags, on_overrun);
}

int quoring_port_command_filter(uint8_t bus, uint32_t id, uint32_t mask, uint8_t flags, void (*on_overrun)(void))
{
    /* The program may have its own driver for that bus. */
    if (bus >= CONTROLLERS || !driver_of(bus == 0 ? FIRST : SECOND)->listener) return QUORING_OK;
    return filter_commands(bus, id, mask & all_bits(flags), flags, on_overrun);
}

int quoring_stm32_can_send(const quoring_can_frame_t *frame, uint8_t flags) { return send_on(FIRST, frame, flags); }

#ifdef QUORING_STM32_SECOND_CAN

static int send_on_second(void *context, const quoring_can_frame_t *frame)
{
    (void)context;
    return send_frame(SECOND, frame);
}

static int receive_on_second(void *context, quoring_can_frame_t *frame)
{
    (void)context;
    return receive_frame(SECOND, frame);
}

static int state_of_second(void *context)
{
    (void)context;
    return state_of(SECOND);
}

int quoring_stm32_second_can(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener)
{
    int result = start(SECOND, can, clock_hz, listener);
    if (result != QUORING_OK) return result;
    can->send = send_on_second;
    can->receive = receive_on_second;
    can->state = state_of_second;
    return QUORING_OK;
}

int quoring_stm32_second_can_send(const quoring_can_frame_t *frame, uint8_t flags) { return send_on(SECOND, frame, flags); }

int quoring_stm32_send_on(controller_t controller, const quoring_can_frame_t *frame, uint8_t flags)
{
    return send_on(controller, frame, flags);
}

void quoring_stm32_withdraw_from(controller_t controller) { withdraw_from(controller); }

#endif

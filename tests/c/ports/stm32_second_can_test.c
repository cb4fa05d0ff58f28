/* Tests that the two CAN controllers of the port for STM32 do not disturb each other. */
#include <assert.h>

#include "stm32_test.h"

#ifdef QUORING_STM32_SECOND_CAN

enum { LEASE_US = 50 * MS, DEVICE_ID = 0x181, FLOOD = 1000, QUEUE = 32 };

static const quoring_can_frame_t RUN = {.id = 0x202, .size = 1};

static quoring_config_t config;
static quoring_can_t cans[2];
static unsigned heard[2];
static unsigned frames_during_erase;

/* Each test runs twice, so that each bus is the faulty one once. */
static int faulty, good;

static void hear_on_first(const quoring_can_frame_t *frame, uint8_t flags) { heard[0] += frame->id == DEVICE_ID && flags == 0; }
static void hear_on_second(const quoring_can_frame_t *frame, uint8_t flags) { heard[1] += frame->id == DEVICE_ID && flags == 0; }

/* The two buses have different identifiers and bit rates. */
static int start(int bus, quoring_stm32_listener_t *listener)
{
    cans[bus] = (quoring_can_t){.first_id = bus == 0 ? 0x680 : 0x700, .bit_rate = bus == faulty ? 125000 : 500000};
    return ports[bus].start(&cans[bus], CAN_HZ, listener);
}

static void start_both(void)
{
    assert(start(faulty, NULL) == QUORING_OK);
    assert(start(good, NULL) == QUORING_OK);
}

/* Empties the queue of a bus, and returns how many frames it had. */
static unsigned received(int bus)
{
    unsigned frames = 0;
    for (quoring_can_frame_t frame; cans[bus].receive(NULL, &frame) == QUORING_OK; frames++) assert(frame.id == cans[bus].first_id);
    return frames;
}

static int send_for_cluster(int bus) { return cans[bus].send(NULL, &(quoring_can_frame_t){.id = cans[bus].first_id}); }
static int send_for(int bus, uint64_t us) { return ports[bus].send_until(&RUN, 0, quoring_stm32_now_us() + us); }

static void each_bus_has_its_own_filter_queue_and_listener(void)
{
    start_both();
    can_deliver(good, cans[good].first_id);
    can_deliver(good, cans[faulty].first_id);
    assert(received(faulty) == 0);
    assert(received(good) == 1);

    assert(start(0, hear_on_first) == QUORING_OK);
    assert(start(1, hear_on_second) == QUORING_OK);
    heard[0] = heard[1] = 0;
    can_deliver(good, DEVICE_ID);
    assert(heard[faulty] == 0);
    assert(heard[good] == 1);
}

static void a_bus_goes_on_while_the_other_is_full_and_at_bus_off(void)
{
    start_both();
    while (ports[faulty].send(&RUN, 0) == QUORING_OK) {}
    can_fail_bus(faulty);
    assert(send_for_cluster(faulty) == QUORING_BUSY);
    assert(send_for_cluster(good) == QUORING_OK);
    assert(cans[faulty].state(NULL) == QUORING_BUS_OFF);
    assert(cans[good].state(NULL) == QUORING_BUS_ACTIVE);
    assert(can_run_bus(good) == 1);
    assert(received(good) == 1);
    assert(can_run_bus(faulty) == 3);
}

static void a_flood_of_the_clusters_frames_fills_only_one_queue(void)
{
    start_both();
    for (int frame = 0; frame < FLOOD; frame++) can_deliver(faulty, cans[faulty].first_id);
    can_deliver(good, cans[good].first_id);
    assert(received(faulty) == QUEUE);
    assert(received(good) == 1);
}

/* While it takes one frame, the next one arrives on each bus. */
static void hear_flood(const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)flags;
    if (++heard[faulty] == QUEUE) return;
    can_deliver(faulty, frame->id);
    can_deliver(good, cans[good].first_id);
}

static void a_flood_that_keeps_the_interrupt_busy_costs_the_other_bus_no_frame(void)
{
    assert(start(faulty, hear_flood) == QUORING_OK);
    heard[faulty] = 0;
    can_deliver(faulty, DEVICE_ID);
    assert(received(good) == QUEUE - 1);
}

static void a_controller_at_bus_off_starts_while_the_other_interrupts(void)
{
    uint32_t mask = mask_interrupts();
    can_fail_bus(faulty);
    restore_interrupts(mask);
    interrupts_after_each_write = true;
    assert(start(faulty, NULL) == QUORING_OK);
    interrupts_after_each_write = false;
    assert(send_for_cluster(faulty) == QUORING_OK);
    assert(can_run_bus(faulty) == 1);
    assert(received(faulty) == 1);
}

static void a_frame_that_ends_takes_none_of_the_other_bus_with_it(void)
{
    start_both();
    assert(send_for(faulty, LEASE_US) == QUORING_OK);
    assert(send_for(good, 9 * LEASE_US) == QUORING_OK);
    assert(send_for_cluster(good) == QUORING_OK);
    timer_run(2 * LEASE_US);
    assert(can_run_bus(faulty) == 0);
    assert(can_run_bus(good) == 2);
    assert(received(good) == 1);
}

static void a_frame_that_has_left_does_not_keep_the_alarm_from_the_other_bus(void)
{
    assert(send_for(faulty, 2 * LEASE_US) == QUORING_OK);
    assert(send_for(good, LEASE_US) == QUORING_OK);
    assert(can_run_bus(good) == 1);
    timer_run(2 * LEASE_US);
    assert(can_run_bus(faulty) == 0);
}

static void both_buses_are_silent_in_time_however_close_the_ends_are(void)
{
    for (uint64_t later_us = 0; later_us < 6 * MS; later_us += 37) {
        uint64_t ends[2];
        ends[faulty] = quoring_stm32_now_us() + 10 * MS;
        ends[good] = ends[faulty] - 3 * MS + later_us;
        uint64_t ahead_us = true_us - quoring_stm32_now_us();
        for (int bus = 0; bus < 2; bus++) assert(ports[bus].send_until(&RUN, 0, ends[bus]) == QUORING_OK);
        timer_run(15 * MS);
        for (int bus = 0; bus < 2; bus++) {
            assert(can_run_bus(bus) == 0);
            assert(can_silent_us[bus] - ahead_us <= ends[bus]);
        }
    }
}

static int erase_with_stall(void *context, uint32_t offset)
{
    (void)context, (void)offset;
    uint32_t mask = mask_interrupts();
    timer_run(2 * LEASE_US);
    frames_during_erase = can_run_bus(0) + can_run_bus(1);
    restore_interrupts(mask);
    return QUORING_OK;
}

static void an_erase_empties_just_the_controllers_with_frames_that_end(void)
{
    for (int bus = 0; bus < 2; bus++) assert(send_for(bus, LEASE_US) == QUORING_OK);
    assert(config.flash.erase(NULL, 0) == QUORING_OK);
    assert(frames_during_erase == 0);

    assert(send_for(faulty, LEASE_US) == QUORING_OK);
    assert(send_for_cluster(good) == QUORING_OK);
    assert(config.flash.erase(NULL, 0) == QUORING_OK);
    assert(frames_during_erase == 1);
    take_can_interrupts();
    assert(received(good) == 1);
}

static void the_handler_of_a_fault_empties_both_controllers_with_one_call(void)
{
    for (int bus = 0; bus < 2; bus++) assert(send_for(bus, LEASE_US) == QUORING_OK);
    can_fail_bus(faulty);
    uint32_t mask = mask_interrupts();
    quoring_stm32_can_withdraw();
    assert(can_run_bus(0) + can_run_bus(1) == 0);
    restore_interrupts(mask);
}

static void can2_needs_its_own_clock_and_that_of_can1(void)
{
    for (int bus = 0; bus < 2; bus++) {
        is_can_clock_off[bus] = true;
        assert(is_refusal(start(1, NULL), QUORING_E_BUS, "enable its clock"));
        is_can_clock_off[bus] = false;
        assert(start(1, NULL) == QUORING_OK);
    }
}

void test_both_controllers(void)
{
    config.flash.erase = erase_with_stall;
    assert(quoring_stm32_withdrawal(&config) == QUORING_OK);
    for (faulty = 0; faulty < 2; faulty++) {
        good = 1 - faulty;
        each_bus_has_its_own_filter_queue_and_listener();
        a_bus_goes_on_while_the_other_is_full_and_at_bus_off();
        a_flood_of_the_clusters_frames_fills_only_one_queue();
        a_flood_that_keeps_the_interrupt_busy_costs_the_other_bus_no_frame();
        a_controller_at_bus_off_starts_while_the_other_interrupts();
        a_frame_that_ends_takes_none_of_the_other_bus_with_it();
        a_frame_that_has_left_does_not_keep_the_alarm_from_the_other_bus();
        both_buses_are_silent_in_time_however_close_the_ends_are();
        an_erase_empties_just_the_controllers_with_frames_that_end();
        the_handler_of_a_fault_empties_both_controllers_with_one_call();
    }
    if (!HAS_FDCAN) can2_needs_its_own_clock_and_that_of_can1();
}

#endif

/* Tests what the port for STM32 does by its timer: the clock, the output, and the withdrawal. */
#include <assert.h>

#include "../common/quoring_port.h"
#include "stm32_test.h"

enum { TICK_US = FAMILY == F1 ? 100 : 1, LEASE_US = 50 * MS, ERASE_US = 2 * LEASE_US, STALL_US = 40 * MS, FRAME_US = 320 };

/* A frame is withdrawn at most this early: by a frame of CAN FD for each bus, and a reserve. */
enum { MARGIN_US = BUSES * 1500 + 1500 };

enum { TIM2 = 0x40000000, TIM3 = 0x40000400, LAST_TIMER = FAMILY == F1 ? TIM3 : TIM2 };

static const quoring_can_frame_t RUN = {.id = 0x202, .size = 1};
static const quoring_can_frame_t OF_CLUSTER = {.id = 0x680, .size = 8};

static quoring_config_t config;
static int bus;
static quoring_can_t can;
static unsigned frames_during_erase;
static bool erases_in_background;

static uint64_t after(uint64_t us) { return quoring_stm32_now_us() + us; }

static int send_for(uint64_t us) { return ports[bus].send_until(&RUN, 0, after(us)); }

/* The plug makes contact just before the stall is over. */
static int erase_with_stall(void *context, uint32_t offset)
{
    (void)context, (void)offset;
    if (erases_in_background) return QUORING_BUSY;
    uint32_t mask = mask_interrupts();
    timer_run(ERASE_US);
    frames_during_erase = can_run_bus(bus);
    restore_interrupts(mask);
    return QUORING_OK;
}

static void a_timer_that_ticks_for_the_hal_is_refused_and_keeps_its_tick(void)
{
    for (uint32_t timer = TIM2; timer <= LAST_TIMER; timer += TIM3 - TIM2) {
        hal_take_tick(timer, true);
        assert(is_refusal(quoring_stm32_clock(&config, TIMER_HZ), QUORING_E_CLOCK_STOOD, "time base"));
        assert(hal_has_tick(timer));
        hal_take_tick(timer, false);
        assert(quoring_stm32_clock(&config, TIMER_HZ) == QUORING_OK && !quoring_stm32_refusal());
    }
}

static void the_clock_neither_jumps_nor_loses_time_when_a_counter_wraps(void)
{
    uint64_t offset = quoring_stm32_now_us() - true_us;
    for (uint64_t end = true_us + 7 * SECOND; true_us < end;) {
        uint64_t error = quoring_stm32_now_us() - true_us - offset;
        assert(error + TICK_US <= 2 * TICK_US);
    }
    timer_run(14 * SECOND);
    assert(quoring_stm32_now_us() - true_us - offset + TICK_US <= 2 * TICK_US);
}

static void the_output_ends_in_time_while_interrupts_are_off(void)
{
    uint32_t mask = mask_interrupts();
    quoring_stm32_drive_until(after(LEASE_US));
    timer_run(LEASE_US - MS);
    assert(is_output_on);
    timer_run(MS);
    assert(!is_output_on);
    for (uint64_t us = 0; us < 400; us++) {
        quoring_stm32_drive_until(after(us));
        timer_run(us);
        assert(!is_output_on);
    }
    quoring_stm32_drive_until(UINT64_MAX);
    timer_run(5 * SECOND);
    assert(is_output_on);
    quoring_stm32_drive_until(0);
    assert(!is_output_on);
    restore_interrupts(mask);
}

static void a_missing_handler_of_the_timer_is_noticed(void)
{
    assert(send_for(LEASE_US) == QUORING_E_CALLBACK);
    has_timer_handler = false;
    assert(is_refusal(quoring_stm32_withdrawal(&config), QUORING_E_CALLBACK, "handler of TIM2"));
    assert(send_for(LEASE_US) == QUORING_E_CALLBACK);
    has_timer_handler = true;
    assert(quoring_stm32_withdrawal(&config) == QUORING_OK);
}

static void a_frame_waits_until_shortly_before_its_end_while_the_loop_hangs(void)
{
    assert(send_for(LEASE_US) == QUORING_OK);
    timer_run(LEASE_US - MARGIN_US);
    assert(can_run_bus(bus) == 1);
    assert(send_for(LEASE_US) == QUORING_OK);
    timer_run(LEASE_US - FRAME_US);
    assert(can_run_bus(bus) == 0);
    assert(ports[bus].send_until(&RUN, 0, 0) == QUORING_E_EXPIRED);
}

static void no_frame_slips_through_whose_end_is_near(void)
{
    for (uint64_t us = FRAME_US; us < MARGIN_US; us++) {
        int result = send_for(us);
        assert(result == QUORING_OK || result == QUORING_E_EXPIRED);
        timer_run(us - FRAME_US);
        assert(can_run_bus(bus) == 0);
    }
}

static void a_frame_waits_through_bus_off_only_until_its_end(void)
{
    for (int is_late = 0; is_late < 2; is_late++) {
        assert(send_for(LEASE_US) == QUORING_OK);
        can_fail_bus(bus);
        timer_run(is_late ? LEASE_US - FRAME_US : LEASE_US / 2);
        assert(can.state(NULL) == QUORING_BUS_OFF);
        assert(can_run_bus(bus) == !is_late);
    }
    can_fail_bus(bus);
    assert(send_for(LEASE_US) == QUORING_OK);
    timer_run(LEASE_US - FRAME_US);
    assert(can_run_bus(bus) == 0);
    assert(send_for(LEASE_US) == QUORING_OK);
    assert(can_run_bus(bus) == 1);
}

static void the_earliest_end_counts(void)
{
    const uint64_t ends[][2] = {{LEASE_US, 9 * LEASE_US}, {9 * LEASE_US, LEASE_US}};
    for (int order = 0; order < 2; order++) {
        assert(ports[bus].send_until(&(quoring_can_frame_t){.id = 0x203}, 0, after(ends[order][0])) == QUORING_OK);
        assert(send_for(ends[order][1]) == QUORING_OK);
        uint32_t withdrawals = *quoring_port_withdrawals(ports[bus].send_until);
        timer_run(LEASE_US);
        assert(can_run_bus(bus) == 0);
        assert(*quoring_port_withdrawals(ports[bus].send_until) == withdrawals + 1 && !quoring_port_withdrawals(NULL));
    }
}

static void a_frame_that_has_left_takes_no_others_with_it(void)
{
    assert(send_for(LEASE_US) == QUORING_OK);
    assert(can_run_bus(bus) == 1);
    assert(can.send(NULL, &OF_CLUSTER) == QUORING_OK);
    timer_run(2 * LEASE_US);
    assert(send_for(LEASE_US) == QUORING_OK);
    assert(can_run_bus(bus) == 2);
    assert(send_for(9 * LEASE_US) == QUORING_OK);
    timer_run(2 * LEASE_US);
    assert(can_run_bus(bus) == 1);
}

static void a_sleep_keeps_the_alarm(void)
{
    assert(send_for(LEASE_US) == QUORING_OK);
    for (uint64_t end = after(LEASE_US / 2); quoring_stm32_now_us() < end;) quoring_stm32_sleep_until(end);
    timer_run(LEASE_US / 2);
    assert(can_run_bus(bus) == 0);
    quoring_stm32_sleep_until(0); /* takes the wake of the withdrawal */

    assert(send_for(LEASE_US) == QUORING_OK);
    uint64_t begin = true_us;
    quoring_stm32_sleep_until(after(SECOND));
    assert(true_us - begin < LEASE_US);
    assert(can_run_bus(bus) == 0);
}

static void no_frame_waits_through_an_erase(void)
{
    assert(send_for(LEASE_US) == QUORING_OK);
    assert(config.flash.erase(NULL, 0) == QUORING_OK);
    assert(frames_during_erase == 0);
}

/* The loop runs on from the other bank, and then calls a function in the bank that is erased. */
static void a_frame_that_is_sent_during_an_erase_allows_for_a_stall(void)
{
    erases_in_background = true;
    assert(config.flash.erase(NULL, 0) == QUORING_BUSY);
    assert(send_for(LEASE_US) == QUORING_OK);
    timer_run(LEASE_US - STALL_US);
    uint32_t mask = mask_interrupts();
    timer_run(STALL_US);
    assert(can_run_bus(bus) == 0);
    restore_interrupts(mask);
    erases_in_background = false;
    assert(config.flash.erase(NULL, 0) == QUORING_OK);
}

static void the_handler_of_a_fault_can_withdraw_frames_also_at_bus_off(void)
{
    assert(send_for(LEASE_US) == QUORING_OK);
    can_fail_bus(bus);
    uint32_t mask = mask_interrupts();
    quoring_stm32_can_withdraw();
    assert(can_run_bus(bus) == 0);
    restore_interrupts(mask);
}

static void the_controller_keeps_its_format_after_a_withdrawal(void)
{
    quoring_can_frame_t frame = {.id = can.first_id + 1, .size = HAS_FDCAN ? 64 : 8};
    while (can.receive(NULL, &(quoring_can_frame_t){0}) == QUORING_OK) {}
    assert(can.send(NULL, &frame) == QUORING_OK);
    assert(can_run_bus(bus) == 1);
    assert(can.receive(NULL, &frame) == QUORING_OK);
}

void test_timer(void)
{
    assert(is_refusal(quoring_stm32_clock(&config, TIMER_HZ + 1), QUORING_E_ARGUMENT, "megahertz"));
    a_timer_that_ticks_for_the_hal_is_refused_and_keeps_its_tick();
    for (uint32_t timer = TIM2; timer <= LAST_TIMER; timer += TIM3 - TIM2) hal_init_timer(timer);
    assert(quoring_stm32_clock(&config, TIMER_HZ) == QUORING_OK);
    the_clock_neither_jumps_nor_loses_time_when_a_counter_wraps();
    the_output_ends_in_time_while_interrupts_are_off();
    a_missing_handler_of_the_timer_is_noticed();
    assert(FAMILY == F1 || !get(TIM3)); /* the program may use it */
}

void test_withdrawal(int tested)
{
    bus = tested;
    config.flash.erase = erase_with_stall;
    assert(quoring_stm32_withdrawal(&config) == QUORING_OK);
    can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000, .flags = HAS_FDCAN ? QUORING_CAN_FD : 0};
    assert(ports[bus].start(&can, CAN_HZ, NULL) == QUORING_OK);
    a_frame_waits_until_shortly_before_its_end_while_the_loop_hangs();
    no_frame_slips_through_whose_end_is_near();
    a_frame_waits_through_bus_off_only_until_its_end();
    the_earliest_end_counts();
    a_frame_that_has_left_takes_no_others_with_it();
    a_sleep_keeps_the_alarm();
    no_frame_waits_through_an_erase();
    a_frame_that_is_sent_during_an_erase_allows_for_a_stall();
    the_handler_of_a_fault_can_withdraw_frames_also_at_bus_off();
    the_controller_keeps_its_format_after_a_withdrawal();
}

/* Tests the bit timing and the frames of the port for STM32. */
#include <assert.h>
#include <string.h>

#include "stm32_test.h"

const port_t ports[BUSES] = {
    {quoring_stm32_can, quoring_stm32_can_send, quoring_stm32_can_send_until},
#ifdef QUORING_STM32_SECOND_CAN
    {quoring_stm32_second_can, quoring_stm32_second_can_send, quoring_stm32_second_can_send_until},
#endif
};

static int bus;
static quoring_can_t can;
static uint32_t heard_id;

#ifdef QUORING_STM32_SAMPLE_POINT

static void each_bit_is_exact_or_refused(void)
{
    for (uint32_t hz = 20000000; hz <= 80000000; hz *= 2) {
        can = (quoring_can_t){.bit_rate = 500000, .data_bit_rate = 2000000, .flags = HAS_FDCAN ? QUORING_CAN_FD : 0};
        assert(ports[bus].start(&can, hz, NULL) == QUORING_OK);
        assert(can_nominal_bit(bus).length == hz / can.bit_rate);
        assert(1000 * can_nominal_bit(bus).sample == QUORING_STM32_SAMPLE_POINT * can_nominal_bit(bus).length);
        assert(!HAS_FDCAN || can_data_bit(bus).length == hz / can.data_bit_rate);
        assert(1000 * can_data_bit(bus).sample == QUORING_STM32_DATA_SAMPLE_POINT * can_data_bit(bus).length);
    }
    assert(is_refusal(ports[bus].start(&can, 17000000, NULL), QUORING_E_BUS, "sample point"));
    if (QUORING_STM32_SAMPLE_POINT == 800) assert(ports[bus].start(&can, 16000000, NULL) == QUORING_E_BUS);
}

#else

static void check_bit(bit_t bit, uint32_t cycles)
{
    assert(bit.length == cycles);
    assert(100 * bit.sample >= 75 * cycles);
    assert(100 * bit.sample <= 92 * cycles);
}

static void each_bit_is_exact_or_refused(void)
{
    static const uint32_t clocks[] = {8000000, 16000000, 36000000, 42000000, 45000000, 80000000, 170000000};
    for (const uint32_t *hz = clocks; hz < clocks + COUNT(clocks); hz++) {
        for (uint32_t rate = 125000; rate <= 1000000; rate *= 2) {
            assert(ports[bus].start(&(quoring_can_t){.bit_rate = rate}, *hz, NULL) == QUORING_OK);
            check_bit(can_nominal_bit(bus), *hz / rate);
        }
        assert(ports[bus].start(&(quoring_can_t){.bit_rate = 83333}, *hz, NULL) == QUORING_E_BUS);
        assert(ports[bus].start(&(quoring_can_t){.bit_rate = 0}, *hz, NULL) == QUORING_E_BUS);
    }
    can = (quoring_can_t){.bit_rate = 500000, .data_bit_rate = 2000000, .flags = QUORING_CAN_FD};
    assert(ports[bus].start(&can, 80000000, NULL) == (HAS_FDCAN ? QUORING_OK : QUORING_E_BUS));
    if (HAS_FDCAN) check_bit(can_data_bit(bus), 40);
    else assert(strstr(quoring_stm32_refusal(), "no CAN FD"));
}

#endif

static void frames_arrive_whole_and_in_order_also_after_bus_off(uint8_t flags)
{
    can = (quoring_can_t){.first_id = flags & QUORING_CAN_EXTENDED ? 0x1ABCDE00 : 0x680, .bit_rate = 500000, .flags = flags};
    assert(ports[bus].start(&can, CAN_HZ, NULL) == QUORING_OK);
    quoring_can_frame_t frame = {.id = can.first_id + 31, .size = flags & QUORING_CAN_FD ? 64 : 7};
    for (uint8_t at = 0; at < frame.size; at++) frame.data[at] = at + 1;
    while (can.send(NULL, &frame) == QUORING_OK) frame.id--;
    assert(ports[bus].send(&frame, flags) == QUORING_OK); /* the last mailbox is the program's */
    assert(ports[bus].send(&frame, flags) == QUORING_BUSY);
    can_fail_bus(bus);
    assert(can.state(NULL) == QUORING_BUS_OFF);
    can_run_bus(bus);
    assert(can.state(NULL) == QUORING_BUS_ACTIVE);
    for (uint32_t number = 0; number < 3; number++) {
        quoring_can_frame_t received;
        assert(can.receive(NULL, &received) == QUORING_OK);
        assert(received.id == can.first_id + 31 - number);
        assert(received.size == frame.size);
        assert(memcmp(received.data, frame.data, frame.size) == 0);
    }
    assert(can.receive(NULL, &frame) == QUORING_BUSY);
}

static void hear(const quoring_can_frame_t *frame, uint8_t flags)
{
    assert(flags == QUORING_CAN_EXTENDED);
    heard_id = frame->id;
}

static void the_same_number_in_29_bits_goes_to_the_listener(void)
{
    quoring_can_frame_t frame = {.id = 0x680, .size = 1};
    can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000};
    assert(ports[bus].start(&can, CAN_HZ, hear) == QUORING_OK);
    assert(ports[bus].send(&(quoring_can_frame_t){.size = 9}, 0) == QUORING_E_TOO_LARGE);
    assert(ports[bus].send(&frame, QUORING_CAN_EXTENDED) == QUORING_OK);
    can_run_bus(bus);
    assert(heard_id == 0x680);
    assert(can.receive(NULL, &frame) == QUORING_BUSY);
}

static int start(void)
{
    can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000};
    return ports[bus].start(&can, CAN_HZ, NULL);
}

static bool does_frame_return(void)
{
    quoring_can_frame_t frame = {.id = 0x680};
    return can.send(NULL, &frame) == QUORING_OK && can_run_bus(bus) == 1 && can.receive(NULL, &frame) == QUORING_OK;
}

static void the_settings_of_the_hal_are_replaced_also_after_its_start(void)
{
    for (int is_started = 0; is_started < 2; is_started++) {
        hal_init_can(bus);
        if (is_started) hal_start_can(bus);
        assert(start() == QUORING_OK);
        assert(does_frame_return());
    }
}

static void a_controller_that_the_hal_takes_back_counts_as_off_and_stays_so(void)
{
    uint32_t mask = mask_interrupts();
    for (int is_at_bus_off = 0; is_at_bus_off < 2; is_at_bus_off++) {
        assert(start() == QUORING_OK);
        if (is_at_bus_off) can_fail_bus(bus);
        hal_init_can(bus);
        assert(can.state(NULL) == QUORING_BUS_OFF);
        assert(!does_frame_return());
    }
    restore_interrupts(mask);
}

static void bus_off_ends_in_the_interrupt_and_also_without_it(void)
{
    assert(start() == QUORING_OK);
    can_fail_bus(bus);
    assert(does_frame_return());

    uint32_t mask = mask_interrupts();
    can_fail_bus(bus);
    hal_can_interrupt();
    restore_interrupts(mask);
    assert(can.state(NULL) == QUORING_BUS_OFF);
    assert(does_frame_return());
}

static void no_frame_outlives_a_start_even_if_that_is_refused(void)
{
    for (int is_refused = 0; is_refused < 2; is_refused++) {
        assert(start() == QUORING_OK);
        assert(ports[bus].send(&(quoring_can_frame_t){.id = 0x202}, 0) == QUORING_OK);
        can_fail_bus(bus);
        if (is_refused) can.bit_rate = 0;
        assert(ports[bus].start(&can, CAN_HZ, NULL) == (is_refused ? QUORING_E_BUS : QUORING_OK));
        assert(can_run_bus(bus) == 0);
    }
}

static void a_handler_may_check_the_flags_and_never_runs_without_one(void)
{
    handler_t before = handler;
    handler = PORT_THEN_HAL;
    for (can_condition = ANY_FLAG; can_condition < CONDITIONS; can_condition++) {
        can_interrupts = 0;
        assert(start() == QUORING_OK);
        barrier();
        assert(can_interrupts == 0);
        for (int frame = 0; frame < 10; frame++) assert(does_frame_return() && can.state(NULL) == QUORING_BUS_ACTIVE);
        can_fail_bus(bus);
        assert(can.state(NULL) != QUORING_BUS_FAILED && does_frame_return());
    }
    can_condition = NOTHING;
    handler = before;
}

static void a_frame_that_waits_while_interrupts_are_off_is_no_failure(void)
{
    uint32_t mask = mask_interrupts();
    assert(start() == QUORING_OK);
    can_deliver(bus, can.first_id);
    assert(can.state(NULL) == QUORING_BUS_ACTIVE);
    restore_interrupts(mask);
    take_can_interrupts();
    assert(can.receive(NULL, &(quoring_can_frame_t){0}) == QUORING_OK);
}

static void a_handler_that_calls_only_the_hal_fails_the_bus_until_a_task_calls_the_port(void)
{
    handler_t before = handler;
    handler = ONLY_HAL;
    assert(start() == QUORING_OK);
    assert(can.state(NULL) == QUORING_BUS_ACTIVE);
    can_deliver(bus, can.first_id);
    assert(is_refusal(can.state(NULL), QUORING_BUS_FAILED, "quoring_stm32_can_interrupt"));
    for (int round = 0; round < 2; round++) {
        quoring_stm32_can_interrupt();
        assert(can.receive(NULL, &(quoring_can_frame_t){0}) == QUORING_OK);
        can_deliver(bus, can.first_id);
        assert(can.state(NULL) == QUORING_BUS_ACTIVE);
    }
    handler = before;
}

static void fdcan2_of_an_h7_in_the_ports_memory_is_refused(void)
{
    hal_give_memory_to_fdcan2(QUORING_STM32_CAN_WORDS - 1, 1);
    assert(is_refusal(start(), QUORING_E_BUS, "MessageRAMOffset"));
    hal_give_memory_to_fdcan2(QUORING_STM32_CAN_WORDS, 1);
    assert(start() == QUORING_OK && !quoring_stm32_refusal());
    hal_give_memory_to_fdcan2(0, 0);
    assert(start() == QUORING_OK && !quoring_stm32_refusal());
}

static void two_controllers_on_revision_y_of_the_h743_get_a_warning(void)
{
    reset_chip(&(chip_t){.device = 0x450});
    revision = REVISION_Y;
    assert(is_warning(start(), "revision Y") == (bus == 1) && does_frame_return());
    if (BUSES == 1) {
        hal_give_memory_to_fdcan2(QUORING_STM32_CAN_WORDS, 1);
        assert(is_warning(start(), "revision Y") && does_frame_return());
    }
    reset_chip(&(chip_t){.device = 0x483}); /* the H723 counts its own revisions */
    assert(start() == QUORING_OK && !quoring_stm32_refusal());
    reset_chip(&(chip_t){.device = 0x450});
    revision = REVISION_V;
    assert(start() == QUORING_OK && !quoring_stm32_refusal());
}

void test_can(int tested)
{
    bus = tested;
    if (handler == ONLY_PORT) assert(ports[bus].send(&(quoring_can_frame_t){0}, 0) == QUORING_E_BUS);
    each_bit_is_exact_or_refused();
    uint8_t last_flags = HAS_FDCAN ? QUORING_CAN_EXTENDED | QUORING_CAN_FD : QUORING_CAN_EXTENDED;
    for (uint8_t flags = 0; flags <= last_flags; flags++) frames_arrive_whole_and_in_order_also_after_bus_off(flags);
    the_same_number_in_29_bits_goes_to_the_listener();
    the_settings_of_the_hal_are_replaced_also_after_its_start();
    a_controller_that_the_hal_takes_back_counts_as_off_and_stays_so();
    bus_off_ends_in_the_interrupt_and_also_without_it();
    no_frame_outlives_a_start_even_if_that_is_refused();
    a_handler_may_check_the_flags_and_never_runs_without_one();
    a_frame_that_waits_while_interrupts_are_off_is_no_failure();
    if (HAS_FDCAN) a_handler_that_calls_only_the_hal_fails_the_bus_until_a_task_calls_the_port();
    if (FAMILY == H7 && BUSES == 1) fdcan2_of_an_h7_in_the_ports_memory_is_refused();
    if (FAMILY == H7) two_controllers_on_revision_y_of_the_h743_get_a_warning();
}

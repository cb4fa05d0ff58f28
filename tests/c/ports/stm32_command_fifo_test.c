/* Tests the receive FIFO for commands. Masked interrupts stand for a stall by an erase. */
#include <assert.h>

#include "../common/quoring_port.h"
#include "stm32_test.h"

enum { CLUSTER = 0x680, SENSOR = 0x100, COMMAND = 0x190, COMMANDS = 7 };
enum { KEPT = FAMILY == H7 ? 4 : HAS_FDCAN ? 2 : 3 };

static int bus;
static quoring_can_t can;
static uint32_t heard[16];
static unsigned count, overruns;

static void hear(const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)flags;
    assert(count < COUNT(heard));
    heard[count++] = frame->id;
    /* The node must not see a log entry before the command frames that preceded it. */
    if (frame->id - COMMAND < COMMANDS) assert(can.receive(NULL, &(quoring_can_frame_t){0}) == QUORING_BUSY);
}

static void note_overrun(void) { overruns++; }

static int add(uint32_t id, uint8_t flags) { return quoring_stm32_command_filter((uint8_t)bus, id, flags, note_overrun); }

static void start(uint32_t commands)
{
    can = (quoring_can_t){.first_id = CLUSTER, .bit_rate = 500000};
    assert(ports[bus].start(&can, CAN_HZ, hear) == QUORING_OK);
    for (uint32_t number = 0; number < commands; number++) assert(add(COMMAND + number, 0) == QUORING_OK);
    count = overruns = 0;
}

static void stall_with(uint32_t commands)
{
    uint32_t mask = mask_interrupts();
    for (int frame = 0; frame < 4; frame++) can_deliver(bus, frame % 2 ? SENSOR : CLUSTER);
    for (uint32_t number = 0; number < commands; number++) can_deliver(bus, COMMAND + number);
    restore_interrupts(mask);
    take_can_interrupts();
    assert(can.receive(NULL, &(quoring_can_frame_t){0}) == QUORING_OK);
}

static void other_frames_crowd_out_no_command_and_an_overrun_keeps_the_newest(void)
{
    for (uint32_t commands = 1; commands <= COMMANDS; commands++) {
        start(COMMANDS);
        stall_with(commands);
        uint32_t kept = commands < KEPT ? commands : KEPT;
        assert(overruns == (commands > KEPT) && heard[kept - 1] == COMMAND + commands - 1 && heard[kept] == SENSOR);
        for (uint32_t at = 0; at + 1 < kept; at++) assert(heard[at] >= COMMAND && heard[at] < heard[at + 1]);
    }
}

static void a_mask_gives_all_matching_frames_the_fifo(void)
{
    start(0);
    assert(quoring_port_command_filter((uint8_t)bus, COMMAND, ~(uint32_t)0x0F, 0, note_overrun) == QUORING_OK);
    stall_with(2);
    assert(heard[0] == COMMAND && heard[1] == COMMAND + 1 && heard[2] == SENSOR && overruns == 0);
}

static void a_command_raises_an_interrupt_in_either_format(void)
{
    start(1);
    assert(add(0x1ABCDE, QUORING_CAN_EXTENDED) == QUORING_OK);
    can_deliver(bus, COMMAND);
    assert(count == 1);
    uint32_t mask = mask_interrupts();
    for (int frame = 0; frame < 3; frame++) can_deliver(bus, SENSOR);
    assert(ports[bus].send(&(quoring_can_frame_t){.id = 0x1ABCDE}, QUORING_CAN_EXTENDED) == QUORING_OK);
    can_run_bus(bus);
    restore_interrupts(mask);
    take_can_interrupts();
    assert(count == 5 && heard[1] == 0x1ABCDE && overruns == 0);
}

static void assert_one_fifo(void)
{
    uint32_t mask = mask_interrupts();
    can_deliver(bus, SENSOR);
    can_deliver(bus, COMMAND);
    restore_interrupts(mask);
    take_can_interrupts();
    assert(count == 2 && heard[0] == SENSOR && heard[1] == COMMAND);
}

static void a_new_start_and_too_many_filters_leave_all_frames_in_one_fifo(void)
{
    start(COMMANDS);
    start(0);
    assert_one_fifo();
    start(HAS_FDCAN ? 27 : 13);
    assert(is_refusal(add(0x300, 0), QUORING_E_TOO_LARGE, "too few filters"));
    assert_one_fifo();
}

static void a_withdrawal_that_drops_a_command_reports_it(void)
{
    start(1);
    uint32_t mask = mask_interrupts();
    assert(ports[bus].send(&(quoring_can_frame_t){.id = 0x202}, 0) == QUORING_OK);
    can_deliver(bus, COMMAND);
    quoring_stm32_can_withdraw();
    restore_interrupts(mask);
    take_can_interrupts();
    assert(count + overruns == 1);
}

static void a_filter_needs_a_bus_with_a_listener(void)
{
    assert(quoring_stm32_command_filter(BUSES, COMMAND, 0, note_overrun) == QUORING_E_BUS);
    assert(ports[bus].start(&can, CAN_HZ, NULL) == QUORING_OK);
    assert(is_refusal(add(COMMAND, 0), QUORING_E_BUS, "listener"));
    /* The controller's command inputs are then on a bus with another driver. */
    assert(quoring_port_command_filter((uint8_t)bus, COMMAND, UINT32_MAX, 0, note_overrun) == QUORING_OK);
}

void test_command_fifo(int tested)
{
    bus = tested;
    hal_init_can(bus);
    other_frames_crowd_out_no_command_and_an_overrun_keeps_the_newest();
    a_mask_gives_all_matching_frames_the_fifo();
    a_command_raises_an_interrupt_in_either_format();
    a_new_start_and_too_many_filters_leave_all_frames_in_one_fifo();
    a_withdrawal_that_drops_a_command_reports_it();
    a_filter_needs_a_bus_with_a_listener();
}

#include "bench.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../few_pages.h"
#include "quoring_check_port.h"
#include "quoring_controller.h"
#include "quoring_task.h"
#include "rig_parts.h"

enum { NODES = 3, CALLER_PRIORITY = -100, COMMANDS = 40, PATIENCE_US = 20 * SECOND };

typedef struct {
    quoring_t *node;
    uint32_t sum;
    queue_t received;
    qrig_chip_t chip;
    uint8_t flash[PAGES * PAGE];
    bool is_written[PAGES * PAGE];
    QUORING_MEMORY_OF(memory, 32768);
} board_t;

bool is_output_on;
bool is_halted;

static const port_t *port;
static board_t boards[NODES]; /* the first one has the port */
static quoring_config_t config;
static queue_t bus = {.capacity = 1, .item_size = sizeof(packet_t)};
static queue_t finished_callers = {.capacity = QUORING_TASK_CALLERS};
static bool is_unplugged;
static bool must_restart;
static int erases;
static int frames_for_drive;

/* ---- The flash chip -------------------------------------------------------------------------- */

/* Gives a board a blank chip, and returns the callbacks for it. */
static quoring_flash_t new_flash(board_t *board)
{
    static const quoring_flash_t FORM = {.page_size = PAGE, .word_size = 1, .log_pages = PAGES - 2, .snapshot_pages = 1,
                                         .read = qrig_read_chip, .write = qrig_write_chip, .erase = qrig_erase_chip};
    quoring_flash_t flash = FORM;
    flash.context = &board->chip;
    board->chip = (qrig_chip_t){.form = &FORM, .bytes = board->flash, .is_written = board->is_written};
    qrig_blank_chip(&board->chip, 0, sizeof board->flash);
    return flash;
}

static bool has_worked(int result)
{
    assert(!boards->chip.misuse);
    return result == QUORING_OK;
}

bool chip_read(size_t offset, void *bytes, size_t size) { return has_worked(qrig_read_chip(&boards->chip, offset, bytes, size)); }

bool chip_write(size_t offset, const void *bytes, size_t size) { return has_worked(qrig_write_chip(&boards->chip, offset, bytes, size)); }

bool chip_erase(size_t offset, size_t size)
{
    assert(size == PAGE);
    erases++;
    return has_worked(qrig_erase_chip(&boards->chip, offset));
}

/* ---- The other nodes ------------------------------------------------------------------------- */

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    ((board_t *)context)->sum++;
    memcpy(response, command, size);
    return size;
}

static quoring_config_t configure(uint8_t id)
{
    board_t *board = &boards[id];
    quoring_app_t app = {.context = board, .apply = apply, .state = &board->sum, .state_size = sizeof board->sum};
    board->sum = 0;
    return (quoring_config_t){.size = sizeof config, .cluster = 1, .nodes = NODES, .id = id, .frame = 240,
                              .lease_drift_ppm = 200, .without_commissioning = true, .trusts_network = true, .app = app};
}

static uint64_t now_us(void *context) { return true_us; }

static void pass_to_peers(const board_t *sender, const packet_t *packet)
{
    for (board_t *board = boards + 1; board < boards + NODES; board++) {
        if (board != sender) queue_put(&board->received, packet);
    }
}

static int send_packet(const board_t *sender, uint32_t id, const void *bytes, size_t size)
{
    packet_t packet = {.id = id, .size = size};
    memcpy(packet.bytes, bytes, size);
    if (!queue_put(&bus, &packet)) return QUORING_BUSY;
    pass_to_peers(sender, &packet);
    return QUORING_OK;
}

static int send_datagram(void *board, uint8_t to, const void *bytes, size_t size) { return send_packet(board, 0, bytes, size); }
static int send_frame(void *board, const quoring_can_frame_t *frame) { return send_packet(board, frame->id, frame->data, frame->size); }

static size_t receive_datagram(void *board, void *bytes, size_t size)
{
    packet_t packet;
    if (!queue_take(&((board_t *)board)->received, &packet, 0)) return 0;
    memcpy(bytes, packet.bytes, packet.size);
    return packet.size;
}

static int receive_frame(void *board, quoring_can_frame_t *frame)
{
    packet_t packet;
    if (!queue_take(&((board_t *)board)->received, &packet, 0)) return QUORING_BUSY;
    *frame = (quoring_can_frame_t){.id = packet.id, .size = (uint8_t)packet.size};
    memcpy(frame->data, packet.bytes, packet.size);
    return QUORING_OK;
}

static void start_peer(uint8_t id)
{
    board_t *board = &boards[id];
    quoring_config_t peer = configure(id);
    const quoring_can_t can = {.option.size = sizeof can, .context = board, .first_id = FIRST_ID, .bit_rate = BIT_RATE,
                               .keeps_order = true, .send = send_frame, .receive = receive_frame};
    board->received = (queue_t){.capacity = 16, .item_size = sizeof(packet_t)};
    peer.now_us = now_us;
    peer.flash = new_flash(board);
    peer.link = (quoring_link_t){.context = board, .send = send_datagram, .receive = receive_datagram};
    if (port->has_can) assert(quoring_add_can(&peer, &can) == QUORING_OK);
    assert(quoring_start(&board->node, board->memory, sizeof board->memory, &peer) == QUORING_OK);
}

bool bench_send(const packet_t *packet)
{
    if (is_unplugged) return false;
    if (packet->id == DRIVE_ID) frames_for_drive++;
    else if (packet->id >= FIRST_ID || !port->has_can) pass_to_peers(boards, packet);
    return true;
}

void bench_step(void)
{
    packet_t packet;
    for (int id = 1; id < NODES; id++) quoring_poll(boards[id].node);
    if (queue_take(&bus, &packet, 0) && !is_unplugged) port->deliver(&packet);
}

/* ---- The tests ------------------------------------------------------------------------------- */

static int submit(uint32_t within_us) { return quoring_task_submit("x", 1, within_us, NULL, NULL); }

static uint32_t locked_sum(void)
{
    assert(quoring_task_lock());
    uint32_t sum = boards->sum;
    assert(submit(SECOND) == QUORING_E_CONTEXT);
    quoring_task_unlock();
    return sum;
}

static void call_often(void *name)
{
    for (uint8_t number = 0; number < COMMANDS; number++) {
        const uint8_t command[] = {*(uint8_t *)name, number};
        uint8_t response[QUORING_RESPONSE_LIMIT];
        size_t size;
        assert(quoring_task_submit(command, sizeof command, PATIENCE_US, response, &size) == QUORING_OK);
        assert(size == sizeof command);
        assert(memcmp(response, command, size) == 0);
    }
    queue_put(&finished_callers, NULL);
}

static void each_task_gets_its_own_responses_while_pages_are_erased(void)
{
    static uint8_t names[QUORING_TASK_CALLERS] = {1, 2, 3, 4};
    erases = 0;
    for (int caller = 0; caller < QUORING_TASK_CALLERS; caller++) spawn(call_often, &names[caller], CALLER_PRIORITY + 1);
    sleep_ticks(1);
    assert(submit(SECOND) == QUORING_E_FULL);
    for (int caller = 0; caller < QUORING_TASK_CALLERS; caller++) queue_take(&finished_callers, NULL, FOREVER);
    assert(locked_sum() == QUORING_TASK_CALLERS * COMMANDS);
    assert(erases > 0);
}

static void a_call_without_a_majority_ends_in_time_and_has_no_later_effect(void)
{
    uint32_t sum = locked_sum();
    is_unplugged = true;
    sleep_ticks(5 * SECOND / TICK_US);
    for (int call = 0; call < 2 * QUORING_TASK_CALLERS; call++) {
        uint64_t begin = true_us;
        assert(submit(SECOND / 4) == QUORING_E_EXPIRED);
        assert(true_us - begin <= SECOND / 4 + 2 * TICK_US);
    }
    is_unplugged = false;
    assert(submit(PATIENCE_US) == QUORING_OK);
    assert(locked_sum() == sum + 1);
}

static void a_second_start_ends_the_calls_of_the_first(void)
{
    must_restart = true;
    assert(submit(PATIENCE_US) == QUORING_E_UNKNOWN);
    sleep_ticks(SECOND / TICK_US);
    assert(submit(PATIENCE_US) == QUORING_OK);
}

static void the_node_goes_on_after_bus_off(void)
{
    port->fail_bus();
    assert(submit(PATIENCE_US) == QUORING_OK);
}

static void the_output_ends_in_time_whenever_an_erase_begins(void)
{
    for (uint32_t early_us = ERASE_US / 2; early_us < 3 * ERASE_US; early_us += TICK_US) {
        port->drive_until(config.now_us(NULL) + SECOND / 4);
        port->drive_until(config.now_us(NULL) + SECOND);
        uint64_t end = true_us + SECOND;
        compute(SECOND / 2);
        assert(is_output_on);
        compute(SECOND / 2 - early_us);
        stall(early_us < ERASE_US ? early_us : ERASE_US);
        while (true_us < end) compute(STEP_US);
        assert(!is_output_on);
    }
    port->drive_until(UINT64_MAX);
    assert(is_output_on);
    port->drive_until(0);
    assert(!is_output_on);
}

static int send_to_drive(uint64_t end_us)
{
    assert(quoring_task_lock());
    int result = port->send_until(&(quoring_can_frame_t){.id = DRIVE_ID, .size = 1}, 0, end_us);
    quoring_task_unlock();
    return result;
}

static void a_frame_that_leaves_in_time_arrives_once(void)
{
    frames_for_drive = 0;
    for (int frame = 0; frame < 20; frame++) {
        assert(send_to_drive(config.now_us(NULL) + SECOND / 5) == QUORING_OK);
        sleep_ticks(2);
    }
    assert(frames_for_drive == 20);
    assert(send_to_drive(config.now_us(NULL)) == QUORING_E_EXPIRED);
    assert(port->send_until(&(quoring_can_frame_t){.size = 9}, 0, UINT64_MAX) == QUORING_E_TOO_LARGE);
}

/* The node's thread stands meanwhile, because this one holds its mutex. */
static void a_frame_is_withdrawn_while_the_node_hangs_whenever_an_erase_begins(void)
{
    for (uint32_t early_us = ERASE_US / 2; early_us < 3 * ERASE_US; early_us += TICK_US) {
        frames_for_drive = 0;
        is_unplugged = true;
        sleep_ticks(SECOND / TICK_US); /* the cluster fills its share of the mailboxes */
        uint64_t end = true_us + SECOND;
        assert(quoring_task_lock());
        assert(send_to_drive(config.now_us(NULL) + SECOND) == QUORING_OK);
        assert(send_to_drive(config.now_us(NULL) + 9 * SECOND) == QUORING_OK);
        compute(SECOND - early_us);
        stall(early_us < ERASE_US ? early_us : ERASE_US);
        while (true_us < end) compute(STEP_US);
        is_unplugged = false;
        compute(SECOND / 10);
        quoring_task_unlock();
        assert(submit(PATIENCE_US) == QUORING_OK);
        assert(frames_for_drive == 0);
    }
}

static void pass_time_until(uint64_t time_us, bool does_node_hang)
{
    if (does_node_hang) assert(quoring_task_lock());
    while (true_us < time_us) compute(STEP_US);
    if (does_node_hang) quoring_task_unlock();
}

/* The short ends just after the frame's time, or much later. */
static void a_frame_does_not_outlive_its_time_through_bus_off(void)
{
    for (int round = 0; round < 4; round++) {
        bool does_node_hang = round & 1;
        frames_for_drive = 0;
        uint64_t end = true_us + SECOND;
        *port->is_shorted = true;
        assert(send_to_drive(config.now_us(NULL) + SECOND) == QUORING_OK);
        pass_time_until(round & 2 ? end + 5 * SECOND : end, does_node_hang);
        *port->is_shorted = false;
        pass_time_until(true_us + SECOND / 10, does_node_hang);
        assert(submit(PATIENCE_US) == QUORING_OK);
        assert(frames_for_drive == 0);
    }
}

static bool another_board_drives(void) { return quoring_may_drive(boards[1].node, true_us) || quoring_may_drive(boards[2].node, true_us); }

void bench_halt(void)
{
    is_halted = true;
    is_unplugged = false;
    while (!another_board_drives()) stall(STEP_US);
    assert(!is_output_on);
    assert(frames_for_drive == 0);
    exit(0);
}

/* Each crash has a process of its own. A frame waits behind a loose plug when it comes. */
static void the_output_of_a_crashed_active_node_is_off_before_the_next_board_drives(void)
{
    for (int id = 1; id < NODES; id++) quoring_prefer_leader(boards[id].node, 0);
    while (!quoring_may_drive(boards->node, config.now_us(NULL))) sleep_ticks(1);
    for (void (*const *crash)(void) = port->crashes; *crash; crash++) {
        if (fork() == 0) {
            is_unplugged = true;
            frames_for_drive = 0;
            if (port->has_can) assert(send_to_drive(quoring_drive_end(boards->node)) == QUORING_OK);
            port->drive_until(quoring_drive_end(boards->node));
            assert(is_output_on);
            (*crash)();
            abort();
        }
        int status;
        assert(wait(&status) > 0 && status == 0);
    }
}

static void the_clock_runs_through_stalls_and_wraps(void)
{
    uint64_t offset = config.now_us(NULL) - true_us;
    stall(SECOND);
    sleep_ticks(70 * SECOND / TICK_US);
    assert(config.now_us(NULL) - true_us == offset);
}

static void errors_of_the_flash_are_translated(void)
{
    const quoring_flash_t *flash = &config.flash;
    uint64_t word = 0;
    int result;
    assert(quoring_task_lock());
    boards->chip.has_failed = true;
    assert(flash->read(flash->context, 0, &word, sizeof word) == QUORING_E_FLASH);
    assert(flash->write(flash->context, 0, &word, sizeof word) == QUORING_E_FLASH);
    while ((result = flash->erase(flash->context, 0)) == QUORING_BUSY) sleep_ticks(1);
    assert(result == QUORING_E_FLASH);
}

static void run_tests(void *context)
{
    each_task_gets_its_own_responses_while_pages_are_erased();
    a_call_without_a_majority_ends_in_time_and_has_no_later_effect();
    a_second_start_ends_the_calls_of_the_first();
    if (port->has_can) the_node_goes_on_after_bus_off();
    if (port->own_test) port->own_test();
    the_output_ends_in_time_whenever_an_erase_begins();
    if (port->has_can) a_frame_that_leaves_in_time_arrives_once();
    if (port->has_can) a_frame_is_withdrawn_while_the_node_hangs_whenever_an_erase_begins();
    if (port->has_can) a_frame_does_not_outlive_its_time_through_bus_off();
    the_output_of_a_crashed_active_node_is_off_before_the_next_board_drives();
    the_clock_runs_through_stalls_and_wraps();
    sleep_ticks(SECOND / TICK_US);
    assert(boards[1].sum == locked_sum());
    errors_of_the_flash_are_translated();
    exit(0);
}

static void open_port(void)
{
    quoring_can_t can = {.first_id = FIRST_ID, .bit_rate = BIT_RATE};
    config = configure(0);
    port->open(&config, &can);
    if (port->has_can) assert(quoring_add_can(&config, &can) == QUORING_OK);
    assert(config.chip_id_size > 0);
    assert(config.random != 0);
    assert(submit(SECOND) == QUORING_E_TRY_AGAIN);
}

/* As in Zephyr's simulator, time passes only while the check lets other threads run. */
static void check_port(void)
{
    char text[256];
    int result = quoring_erase_and_check_port(&config, ERASE_US / 2, text, sizeof text);
    fputs(text, stderr);
    assert(result == QUORING_OK);
}

/* ---- The controller in the node's task ------------------------------------------------------- */

enum { SENSOR_ID = 0x181, HEALTH_ID = 0x330, ANNOUNCEMENT_ID = HEALTH_ID - 16 };

static quoring_input_t sensor = {.id = SENSOR_ID, .size = 1, .timeout_us = SECOND};
static quoring_output_t drive = {.id = DRIVE_ID, .size = 1, .period_us = SECOND / 10};
static uint64_t fed_us;

static void control(uint64_t time_us) { drive.data[0] = sensor.data[0]; }

static void feed_watchdog(void)
{
    assert(true_us - fed_us < SECOND);
    fed_us = true_us;
}

/* Lets the sensor report, and board 1 announce the id of the cluster. */
static void run_machine(int seconds)
{
    for (int round = 0; round < 10 * seconds; round++) {
        masks++;
        port->deliver(&(packet_t){.id = SENSOR_ID, .size = 1, .bytes = {42}});
        port->deliver(&(packet_t){.id = ANNOUNCEMENT_ID + 1, .size = 4, .bytes = {1}});
        masks--;
        sleep_ticks(SECOND / 10 / TICK_US);
    }
}

static void a_blank_controller_takes_its_id_after_a_short_and_then_drives(void *context)
{
    sleep_ticks(2 * SECOND / TICK_US);
    *port->is_shorted = false;
    run_machine(8);
    assert(config.cluster == 1);
    assert(quoring_task_lock());
    quoring_controller_press(QUORING_BEGIN);
    for (int id = 1; id < NODES; id++) quoring_prefer_leader(boards[id].node, 0);
    quoring_task_unlock();
    run_machine(20);
    assert(frames_for_drive > 0 && drive.data[0] == 42);
    assert(submit(SECOND) == QUORING_OK && locked_sum() == 1);
    exit(0);
}

static void run_controller(void)
{
    const quoring_board_t board = {.memory = boards->memory, .memory_size = sizeof boards->memory,
                                   .send_until[0] = port->send_until, .feed_watchdog = feed_watchdog, .reset = abort};
    quoring_can_t can = {.first_id = FIRST_ID, .bit_rate = BIT_RATE};
    config = configure(0);
    config.cluster = 0;
    config.election_timeout_us = SECOND;
    *port->is_shorted = true;
    assert(port->open_pages(&config, PAGES) == QUORING_OK);
    assert(port->open_can(&can, quoring_controller_hear) == QUORING_OK);
    assert(quoring_add_can(&config, &can) == QUORING_OK);
    quoring_add_input(&sensor);
    quoring_add_output(&drive);
    quoring_add_service(HEALTH_ID, 0);
    quoring_omit_stop_command();
    assert(quoring_controller_open(&board, &config, control) == QUORING_OK);
    spawn(a_blank_controller_takes_its_id_after_a_short_and_then_drives, NULL, CALLER_PRIORITY);
    for (;;) {
        uint64_t next_us = quoring_controller_step();
        quoring_task_sleep_until(quoring_controller_node(), next_us);
    }
}

/* A program has one controller and opens it once, so it gets a process of its own. */
static void test_the_controller(void)
{
    if (fork() == 0) run_controller();
    int status;
    assert(wait(&status) > 0 && status == 0);
}

void bench_run(const port_t *tested)
{
    port = tested;
    for (uint8_t id = 1; id < NODES; id++) start_peer(id);
    new_flash(boards);
    if (port->has_can) test_the_controller();
    few_pages_serve_a_witness_and_a_node_is_told_to_take_five(port->open_pages);
    /* Nobody knows what is in the flash of a board before its first format. */
    memset(boards->flash, 0, sizeof boards->flash);
    memset(boards->is_written, true, sizeof boards->is_written);
    open_port();
    assert(quoring_format(boards->memory, sizeof boards->memory, &config) == QUORING_OK);
    check_port();
    for (bool is_first = true;; is_first = false) {
        assert(quoring_start(&boards->node, boards->memory, sizeof boards->memory, &config) == QUORING_OK);
        if (is_first) spawn(run_tests, NULL, CALLER_PRIORITY);
        while (!must_restart) quoring_task_sleep_until(boards->node, quoring_poll(boards->node));
        must_restart = false;
        open_port();
    }
}

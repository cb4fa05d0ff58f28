/* A product on the controller, and its device. The product always wants its output on. */
#include <string.h>

#include "../../rust_board/rust_board.h"
#include "../availability.h"
#include "rig_parts.h"

/* These times are scaled. The shortest timeout outlasts an erase and two status frames. */
enum { DEVICE_CYCLE_US = 5 * MS, SHORTEST_INPUT_TIMEOUT_US = 250 * MS };

enum { STATUS_ID = 0x180, FRAMES_PER_TIMEOUT = 5, FRAMES_PER_JITTER = 10 };

/* BEGIN needs 10 s without a leader, and quoring_rig_hold() takes 4.5 s. */
enum { BEFORE_BEGIN_US = 12 * SECOND, COMMISSIONING_US = 20 * SECOND };

/* Each board has its own copy. */
static struct {
    quoring_input_t status;
    quoring_output_t order;
    quoring_command_t command;
    uint8_t id;
} product;

/* The jitter has its own stream of random numbers, so that all controllers meet the same one. */
static struct {
    uint64_t stream;
    uint64_t next_status_us;
    bool is_due[MAX_BOARDS];
    bool is_output_off;
} device;

boards_t boards;
downtime_t downtime;

/* ---- The firmware ---------------------------------------------------------------------------- */

void boot_firmware(uint8_t id, quoring_config_t *config)
{
    uint8_t bus = machine.device_bus;
    product.id = id;
    product.status = (quoring_input_t){
        .id = STATUS_ID + (machine.has_own_inputs ? id : 0), .size = 2, .bus = bus, .timeout_us = machine.input_timeout_us};
    product.order = (quoring_output_t){.id = ACTUATOR_ID, .size = 2, .bus = bus, .period_us = (uint32_t)scaled(BETWEEN_FRAMES_US)};
    quoring_add_input(&product.status);
    if (machine.sends_frames) quoring_add_output(&product.order);
    if (machine.has_service) quoring_add_service(HEALTH_ID, 0);
    bool has_id_page = machine.has_service && !machine.has_witness;
    config->cluster = has_id_page ? 0 : 1;
    config->flash.log_pages += has_id_page;
}

static void control(uint64_t now_us)
{
    if (machine.trace && !runs_rust(product.id)) trace_events(product.id, quoring_controller_node());
    if (either_drives()) {
        machine.last_active = product.id;
        if (is_command_due()) either_submit(&product.command, &now_us, sizeof now_us);
    }
    if (!passes_checks(product.id)) either_unfit();
    product.order.data[0] = 1;
    if (machine.has_pin) either_drive_pin(UINT64_MAX);
}

/* ---- The device ------------------------------------------------------------------------------ */

static uint64_t draw_status_interval(void)
{
    uint64_t timeout_us = machine.input_timeout_us;
    bool jitters = one_in(&device.stream, FRAMES_PER_JITTER);
    uint64_t jitter_us = qrig_draw(&device.stream, timeout_us / 5);
    if (jitters && machine.is_input_late) return timeout_us + jitter_us;
    if (jitters && machine.is_input_slow) return timeout_us - scaled(DEVICE_CYCLE_US) - jitter_us;
    return (timeout_us - jitter_us) / FRAMES_PER_TIMEOUT;
}

/* A frame that was left out follows as soon as the fault ends, as the checker expects. */
static void send_status(uint64_t now_us)
{
    bool is_time = now_us >= device.next_status_us;
    if (is_time) device.next_status_us = now_us + draw_status_interval();
    for (uint8_t id = 0; id < (machine.has_own_inputs ? machine.boards : 1); id++) {
        const quoring_can_frame_t frame = {.id = STATUS_ID + id, .size = 2};
        device.is_due[id] |= is_time;
        if (device.is_due[id] && !machine.lacks_input[id]) device.is_due[id] = quoring_rig_send(&frame, 0) == QUORING_BUSY;
    }
}

/* The checker follows the lease, but the controller could end the output before it. */
static void sample_output(void)
{
    bool is_off = quoring_rig_driver(machine.rig) == QUORING_NO_NODE;
    downtime.gaps += is_off && !device.is_output_off;
    downtime.us += is_off ? DEVICE_CYCLE_US : 0;
    device.is_output_off = is_off;
}

static void step_device(void *context, uint64_t now_us)
{
    (void)context;
    send_status(now_us);
    if (now_us >= calm_start_us()) sample_output();
}

/* ---- The machine ----------------------------------------------------------------------------- */

/* A mixed machine has both languages. Its own stream of random numbers leaves the rest as it is. */
static uint8_t draw_rust_boards(uint64_t seed)
{
    uint8_t all = (uint8_t)((1u << machine.boards) - 1);
    uint64_t stream = ~(seed % SEPARATE_BANK_SEEDS);
    return boards == MIXED_BOARDS ? (uint8_t)(1 + qrig_draw(&stream, all - 1u)) : boards == RUST_BOARDS ? all : 0;
}

static bool is_rust(uint8_t id) { return machine.rust_boards >> id & 1; }

void draw_product(uint64_t seed)
{
    uint64_t stream = draw_machine(seed);
    machine.has_pin = !machine.sends_frames || one_in(&stream, 2);
    machine.has_service = !one_in(&stream, 4) || boards != C_BOARDS;
    machine.commissioning_us = machine.has_service ? COMMISSIONING_US : 0;
    machine.input_timeout_us = (uint32_t)scaled(SHORTEST_INPUT_TIMEOUT_US) << qrig_draw(&stream, 3);
    draw_faults(&stream, KINDS);
    if (boards != C_BOARDS && machine.links == BUS_AND_GATEWAY) replace_gateway();
    machine.rust_boards = draw_rust_boards(seed);
    machine.sets_fitness = false; /* the controller does */
    machine.has_own_inputs = has_fault(OWN_INPUT);
    machine.device_bus = machine.links == TWO_BUSES && one_in(&stream, 2);
    memset(&device, 0, sizeof device);
    device.stream = stream;
}

quoring_rig_t *new_rig(quoring_rig_config_t *config)
{
    quoring_rig_t *rig = quoring_rig_new_controllers(config, control);
    quoring_rig_device_t actuator = {.cycle_us = (uint32_t)scaled(DEVICE_CYCLE_US), .step = step_device, .hear = hear_in_actuator};
    allow_rust_boards(rig, is_rust, sizeof(uint64_t));
    QUORING_RIG_VARIABLE(rig, product);
    quoring_rig_add_device_on(rig, machine.device_bus, &actuator);
    return rig;
}

const char *start_machine(void)
{
    if (machine.has_service) {
        quoring_rig_run(machine.rig, BEFORE_BEGIN_US + scaled(4 * SECOND), 0);
        quoring_rig_hold(machine.rig, 0, QUORING_BEGIN);
    }
    return quoring_rig_run(machine.rig, calm_start_us() - quoring_rig_time_us(machine.rig), 0);
}

void print_firmware(void)
{
    if (machine.rust_boards) printf(", Rust on");
    for (uint8_t id = 0; id < machine.boards; id++) {
        if (is_rust(id)) printf(" %u", id);
    }
    if (machine.has_pin) printf(", pin");
    if (machine.has_service) printf(", service");
    if (machine.device_bus) printf(", device on bus 1");
    printf(", input within %lu ms", (unsigned long)machine.input_timeout_us / MS);
}

/* Three controllers with the flash of an STM32G474, a sensor and an actuator. With RUST_BOARDS, the
 * boards run the Rust controller. */
#include "failover.h"
#include "quoring_controller.h"

#ifdef RUST_BOARDS
#include "../../tests/c/rust_board/rust_board.h"
enum { COMMAND_BYTES = 2 };

static bool always(uint8_t id) { return (void)id, true; }
static void choose_language(quoring_rig_t *rig) { allow_rust_boards(rig, always, COMMAND_BYTES); }
#else
#define either_drives quoring_controller_drives
#define either_drive_pin quoring_controller_drive_pin
#define either_submit quoring_controller_submit
enum { COMMAND_BYTES = 8 };

static void choose_language(quoring_rig_t *rig) { (void)rig; }
#endif

enum { FIRST_ID = 0x680, HEALTH_ID = 0x330, SENSOR_PERIOD_US = 20 * MS, SENSOR_TIMEOUT_US = 200 * MS };
enum { PAGES = 12, STATE_WORDS = 8, DRIFT_PPM = 200 };

/* BEGIN needs 10 s without a leader. */
enum { BEFORE_BEGIN_US = 12 * SECOND, AFTER_BEGIN_US = 8 * SECOND };

machine_t machine;

/* Each board has its own copy of these two. */
static uint64_t state[STATE_WORDS];
static struct {
    quoring_input_t sensor;
    quoring_output_t actuator;
    quoring_command_t command;
} product;

static uint64_t next_command_us;
static int (*erase_of_rig)(void *context, uint32_t offset);

void require(bool condition, const char *failure)
{
    if (condition) return;
    fprintf(stderr, "failover: seed %lu, at %.6f s: %s\n", (unsigned long)options.seed, (double)machine.rig->now / SECOND, failure);
    exit(EXIT_FAILURE);
}

void pass_time(uint64_t us) { require(qrig_advance(machine.rig, us), machine.rig->failure); }

/* ---- The firmware ---------------------------------------------------------------------------- */

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)response;
    uint64_t value = 0;
    memcpy(&value, command, earlier(size, sizeof value));
    state[value % STATE_WORDS] = (uint32_t)value;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->frame = 128;
    config->lease_drift_ppm = DRIFT_PPM;
    config->snapshot_after = 4096; /* the default, which the simulator would replace */
    config->flash.log_pages = PAGES - 2 * config->flash.snapshot_pages;
    config->app = (quoring_app_t){.apply = apply, .state = state, .state_size = sizeof state};
    product.sensor = (quoring_input_t){.id = SENSOR_ID, .size = 8, .timeout_us = SENSOR_TIMEOUT_US};
    /* Its data stay 0, so that only the pin counts for quoring_rig_driver(). */
    product.actuator = (quoring_output_t){.id = ACTUATOR_ID, .size = 8, .period_us = OUTPUT_PERIOD_US};
    quoring_add_input(&product.sensor);
    quoring_add_output(&product.actuator);
    quoring_add_service(HEALTH_ID, 0);
}

static int count_erase(void *context, uint32_t offset)
{
    int result = erase_of_rig(context, offset);
    machine.erases += result == QUORING_OK;
    if (machine.is_tracing && result == QUORING_OK) qrig_trace(machine.rig, "board %u: has erased a page", qrig_entered()->id);
    return result;
}

static void derive_timeouts(quoring_config_t *config)
{
    const quoring_flash_timing_t timing = {options.rated_write, options.rated_erase, options.background};
    int result = quoring_derive_timeouts(config, &timing, (uint8_t)options.load, 0, &machine.longest_gap_us);
    require(result == QUORING_OK, quoring_text(result));
}

static void configured(void *context, uint8_t id, quoring_config_t *config)
{
    (void)context, (void)id;
    erase_of_rig = config->flash.erase;
    config->flash.erase = count_erase;
    if (options.timeout) config->election_timeout_us = options.timeout * MS;
    else derive_timeouts(config);
    if (options.heartbeat) config->heartbeat_us = options.heartbeat;
}

static void trace_events(void)
{
    quoring_event_t event;
    while (quoring_event(quoring_controller_node(), &event) == QUORING_OK) {
        if (!machine.is_tracing) continue;
        printf("(%017.6f) board %u: %s (%llu)\n", (double)qrig_board_time(qrig_entered()) / SECOND, qrig_entered()->id,
               quoring_event_text(event.type), (unsigned long long)event.number);
    }
}

static void control(uint64_t now_us)
{
    quoring_rig_t *rig = machine.rig;
    if (options.trace && quoring_controller_node()) trace_events();
    either_drive_pin(UINT64_MAX);
    if (!machine.has_commands || rig->now < next_command_us || !either_drives()) return;
    if (!either_submit(&product.command, &now_us, COMMAND_BYTES)) return;
    next_command_us = rig->now + qrig_random(rig, 2 * SECOND / options.commands);
}

void request_handover(uint8_t id)
{
    quoring_t *node = quoring_rig_node(machine.rig, id);
    require(quoring_forget(node, quoring_transfer(node, QUORING_NO_NODE)) == QUORING_OK, "the handover is refused");
}

/* ---- The devices ----------------------------------------------------------------------------- */

static void step_sensor(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    const quoring_can_frame_t frame = {.id = SENSOR_ID, .size = 8};
    quoring_rig_send(&frame, 0);
}

static void hear_in_actuator(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags;
    if (frame->id != ACTUATOR_ID) return;
    machine.late_frames += now_us - machine.last_frame_us > 2 * OUTPUT_PERIOD_US;
    machine.last_frame_us = now_us;
    machine.last_sender = quoring_rig_origin().sender;
}

/* ---- The machine ----------------------------------------------------------------------------- */

void start_machine(void)
{
    const quoring_rig_config_t config = {
        .size = sizeof config, .seed = options.seed, .nodes = BOARDS, .boot = boot, .configured = configured,
        .can = {.first_id = FIRST_ID, .bit_rate = options.kbit * 1000, .data_bit_rate = options.data_kbit * 1000,
                .flags = options.data_kbit ? QUORING_CAN_FD : 0, .share = (uint8_t)options.share, .keeps_order = true},
        .erase_us = options.erase, .erases_in_background = options.background, .word_write_us = options.word,
        .processor_us = options.processor, .foreign_load = (uint8_t)options.foreign,
    };
    /* One device plays both. It never gets its own frames. */
    const quoring_rig_device_t device = {.cycle_us = SENSOR_PERIOD_US, .step = step_sensor, .hear = hear_in_actuator};
    quoring_rig_free(machine.rig);
    quoring_rig_t *rig = quoring_rig_new_controllers(&config, control);
    machine = (machine_t){.rig = rig, .has_commands = options.commands > 0};
    next_command_us = 0;
    choose_language(rig);
    QUORING_RIG_VARIABLE(rig, state);
    QUORING_RIG_VARIABLE(rig, product);
    quoring_rig_add_device(rig, &device);
    pass_time(BEFORE_BEGIN_US);
    quoring_rig_hold(rig, 0, QUORING_BEGIN);
    /* Equal clocks would keep the boards in step with the sensor. */
    EACH_BOARD(board, rig) qrig_set_drift(board, qrig_random(rig, DRIFT_PPM));
    pass_time(AFTER_BEGIN_US);
    require(quoring_rig_driver(rig) != QUORING_NO_NODE, "no board is active after the commissioning");
    machine.erases = machine.late_frames = 0;
}

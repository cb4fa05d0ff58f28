/* The product: each board submits numbered commands, and the active node drives the outputs. */
#include "repairs.h"

#include "quoring_time.h"

enum { COMMAND_US = 3 * SECOND, LOOK_US = SECOND / 4 };

quoring_rig_t *rig;
bool (*is_rust)(uint8_t id);
bool has_time, pauses_commands;
equipment_t equipment;

static struct {
    commands_t state;
    uint8_t id;
    quoring_output_t output;
    quoring_command_t command;
    uint16_t number;
    commands_t earlier; /* those that were acknowledged before it was submitted */
    unsigned lineage;
    uint64_t next_command_us;
} product;

static void add(commands_t *commands, uint16_t number) { commands->bits[number / 8] |= (uint8_t)(1u << number % 8); }

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)response;
    uint16_t number;
    memcpy(&number, command, size);
    add(context, number);
    truth.places[product.id].applies++;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)firmware;
    config->frame = 128;
    config->heartbeat_us = SECOND / 4; /* a run then takes half the time */
    config->lease_drift_ppm = 200;
    config->snapshot_after = 8;
    config->app = (quoring_app_t){.context = &product.state, .apply = apply, .state = &product.state, .state_size = sizeof product.state};
    if (has_time) quoring_add_time(config, &(quoring_time_t){.option.size = sizeof(quoring_time_t)});
    if (equipment.has_key) config->key = (const uint8_t *)"key of a product";
    if (equipment.has_witness) {
        config->cluster = (uint32_t)rig->config.seed | 1; /* each machine has its own */
        quoring_add_witness(config, &(quoring_witness_option_t){.option.size = sizeof(quoring_witness_option_t), .id = WITNESS});
    }
    product.id = id;
    product.output = (quoring_output_t){.id = OUTPUT_ID, .size = 1, .period_us = OUTPUT_US, .data = {1}};
    quoring_add_output(&product.output);
    quoring_add_service(HEALTH_ID, 0);
    truth.places[id].sound_since = NEVER;
    truth.places[id].applies = 0;
}

static void started(void *context, uint8_t id, quoring_t *node)
{
    (void)context;
    note_start(id, node);
}

static void take_acknowledgement(void)
{
    if (product.lineage == truth.lineage && !has_all(&product.state, &product.earlier)) {
        quoring_rig_fail("an acknowledged command is lost.");
    }
    add(&truth.acknowledged, product.number);
    counts.commands++;
}

static void control(uint64_t now_us)
{
    note_cycle(product.id, &product.state);
    either_drive_pin(UINT64_MAX);
    if (product.command.has_ended && product.command.result == QUORING_OK) take_acknowledgement();
    if (pauses_commands || now_us < product.next_command_us || truth.commands == MOST_COMMANDS) return;
    uint16_t number = (uint16_t)truth.commands;
    if (!either_submit(&product.command, &number, sizeof number)) return;
    truth.commands++;
    product.number = number;
    product.earlier = truth.acknowledged;
    product.lineage = truth.lineage;
    product.next_command_us = now_us + COMMAND_US;
}

void new_machine(uint64_t seed, uint8_t nodes)
{
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = nodes, .boot = boot, .started = started};
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000, .keeps_order = true};
    if (seed % 10) config.can.flags = QUORING_CAN_FD; /* a run then takes less time */
    if (equipment.has_second_bus) config.second_can = config.can;
    config.goes_on_after_halt = true;
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    allow_rust_boards(rig, is_rust, sizeof product.number);
    observe_repairs();
    QUORING_RIG_VARIABLE(rig, product);
    truth = (truth_t){0};
}

void pass_time(uint64_t us, uint32_t faults)
{
    for (uint64_t end = rig->now + us; rig->now < end && !rig->failure[0];) {
        note_faults();
        quoring_rig_run(rig, earlier(end - rig->now, LOOK_US), faults);
    }
}

bool is_whole(void)
{
    uint8_t active = quoring_rig_driver(rig);
    if (active == QUORING_NO_NODE || qrig_unhealthy_board(rig)) return false;
    const quoring_status_t *status = &rig->boards[active].status;
    EACH_PLACE(id) {
        if (!is_witness(id) && !has_all(&truth.places[id].flash.applied, &truth.acknowledged)) return false;
    }
    return status->tolerates_failure && status->voters == (1u << rig->config.nodes) - 1;
}

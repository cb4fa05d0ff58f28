/* The machine under test: its boards, their state, and an actuator. */
#include "availability.h"
#include "quoring_witness.h"
#include "rig_parts.h"

/* These times are scaled. */
enum { USUAL_TIMEOUT_US = 500 * MS, CYCLE_US = 20 * MS, SLOW_APPLY_US = 5 * MS, BETWEEN_COMMANDS_US = 200 * MS };

enum { GATEWAY_US = 2 * MS };

/* The timeouts and failover times come from `quoring bound --lease --round-trip 20ms --write 2ms`,
 * rounded up. The first chip's values are for 250 kbit/s, and allow a tenth more. */
static const chip_t CHIPS[] = {
    {"STM32G0", 40 * MS, 2048, 8, 30, 4096, 500 * MS, 1200 * MS, 1700 * MS},
    {"FRAM", 0, 2048, 8, 30, 4096, 300 * MS, 600 * MS, 910 * MS},
    {"nRF52", 85 * MS, 4096, 4, 15, 4096, 700 * MS, 1700 * MS, 2400 * MS},
    {"RP2040", 400 * MS, 4096, 4, 10, 4096, 2300 * MS, 5700 * MS, 8300 * MS},
    {"STM32F4", 1000 * MS, 128 * 1024, 4, 3, 256, 5300 * MS, 13400 * MS, 19200 * MS},
};
enum { CHIP_COUNT = sizeof CHIPS / sizeof *CHIPS };

/* The flash timing is the worst case of the data sheet. derive_timeouts() fills in the rest. */
static chip_t separate_bank = {"STM32G4, separate bank", 24500, 2048, 8, 9, 4096, USUAL_TIMEOUT_US, 0, 0};
enum { WORD_WRITE_US = 84, PROCESSOR_US = 100 };

/* In percent. The product's frames are frequent, because their periods are scaled. */
enum { PRODUCT_LOAD = 15, FOREIGN_LOAD = 35 };

machine_t machine;

/* The replicated state. Each board has its own copy. */
static uint64_t commands;

static uint64_t next_command_us;
static uint32_t highest_token;

uint64_t scaled(uint64_t us) { return us * machine.chip->timeout_us / USUAL_TIMEOUT_US; }
uint64_t cycle_us(void) { return scaled(CYCLE_US); }

/* ---- The firmware ---------------------------------------------------------------------------- */

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    commands++;
    if (machine.applies_slowly) quoring_rig_spend(scaled(SLOW_APPLY_US));
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)firmware;
    const chip_t *chip = machine.chip;
    config->frame = 128;
    config->election_timeout_us = chip->timeout_us;
    config->lease_drift_ppm = 200;
    config->key = machine.has_key ? (const uint8_t *)"key of the judge" : NULL;
    config->snapshot_after = chip->snapshot_after;
    config->flash.page_size = chip->page_size;
    config->flash.word_size = chip->word_size;
    config->flash.log_pages = chip->log_pages;
    config->flash.overwrites = chip->erase_us == 0;
    config->app = (quoring_app_t){.apply = apply, .state = &commands, .state_size = sizeof commands};
    boot_firmware(id, config);
    quoring_witness_option_t witness = {.option.size = sizeof witness, .id = WITNESS};
    if (machine.has_witness) quoring_add_witness(config, &witness);
}

static void derive_timeouts(void *context, uint8_t id, quoring_config_t *config)
{
    (void)context, (void)id;
    const quoring_flash_timing_t timing = {256 / separate_bank.word_size * WORD_WRITE_US, separate_bank.erase_us, true};
    uint8_t load = PRODUCT_LOAD + (machine.has_busy_bus ? FOREIGN_LOAD : 0);
    int result = quoring_derive_timeouts(config, &timing, load, 0, &separate_bank.failover_us);
    if (result != QUORING_OK) qrig_exit(quoring_text(result));
    separate_bank.timeout_us = config->election_timeout_us;
    separate_bank.failover_with_witness_us = separate_bank.failover_us;
}

static void started(void *context, uint8_t id, quoring_t *node)
{
    (void)context, (void)id;
    if (machine.sets_fitness) quoring_fit_until(node, 0);
    if (machine.preferred != QUORING_NO_NODE) quoring_prefer_leader(node, machine.preferred);
}

/* A board sees a broken actuator from the moment at which it drives until another board does. */
bool passes_checks(uint8_t id)
{
    bool sees_broken_actuator = machine.is_actuator_broken && id == machine.last_active;
    return !sees_broken_actuator && !machine.sees_failed_sensor[id];
}

bool is_command_due(void)
{
    uint64_t now = quoring_rig_time_us(machine.rig);
    if (now < next_command_us) return false;
    next_command_us = now + scaled(BETWEEN_COMMANDS_US);
    return true;
}

void trace_events(uint8_t id, quoring_t *node)
{
    double seconds = (double)quoring_rig_time_us(machine.rig) / SECOND;
    quoring_event_t event;
    while (quoring_event(node, &event) == QUORING_OK) {
        fprintf(machine.trace, "%8.3f  board %u: %s (%llu)\n", seconds, id, quoring_event_text(event.type),
                (unsigned long long)event.number);
    }
}

/* The actuator obeys each frame, so none may come late, or after a frame of a later active node. */
void hear_in_actuator(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags;
    if (frame->id != ACTUATOR_ID) return;
    quoring_rig_origin_t origin = quoring_rig_origin();
    if (origin.token != 0 && origin.token >= highest_token && origin.late_us == 0) {
        highest_token = origin.token;
        machine.good_frames++;
        return;
    }
    machine.bad_frames++;
    if (!machine.trace) return;
    fprintf(machine.trace, "%8.3f  RULE G IS BROKEN: a frame of board %u is %llu us late, with token %u after %u\n",
            (double)now_us / SECOND, origin.sender, (unsigned long long)origin.late_us, origin.token, highest_token);
}

/* ---- The machine ----------------------------------------------------------------------------- */

bool one_in(uint64_t *stream, unsigned count) { return qrig_draw(stream, count) == 0; }

uint64_t draw_machine(uint64_t seed)
{
    uint64_t stream = seed % SEPARATE_BANK_SEEDS * 0x2545F4914F6CDD1Du;
    quoring_rig_free(machine.rig);
    machine = (machine_t){.last_active = QUORING_NO_NODE};
    machine.chip = one_in(&stream, 3) ? &CHIPS[1 + qrig_draw(&stream, CHIP_COUNT - 1)] : &CHIPS[0];
    machine.boards = one_in(&stream, 4) ? 5 : 3;
    machine.has_witness = machine.boards == 3 && one_in(&stream, 3);
    if (one_in(&stream, 3)) machine.links = one_in(&stream, 2) ? TWO_BUSES : BUS_AND_GATEWAY;
    machine.preferred = one_in(&stream, 4) ? (uint8_t)qrig_draw(&stream, 2) : QUORING_NO_NODE;
    machine.sets_fitness = !one_in(&stream, 4);
    machine.applies_slowly = one_in(&stream, 4);
    machine.has_key = one_in(&stream, 4);
    machine.sends_frames = one_in(&stream, 2);
    if (seed < SEPARATE_BANK_SEEDS) return stream;
    machine.chip = &separate_bank;
    machine.has_separate_bank = true;
    machine.has_busy_bus = seed % 2;
    /* quoring_derive_timeouts() supports only CAN. */
    if (machine.links == BUS_AND_GATEWAY) machine.links = TWO_BUSES;
    return stream;
}

/* The faults are scaled by the timeout, and can add a bus, which may change the timeout. So a first
 * draw only starts the boards. */
void draw_seed(uint64_t seed, void (*draw)(uint64_t seed))
{
    draw(seed);
    if (!machine.has_separate_bank) return;
    build_machine(seed, NULL);
    quoring_rig_run(machine.rig, 0, 0);
    draw(seed);
}

void build_machine(uint64_t seed, FILE *trace)
{
    quoring_rig_config_t config = {
        .size = sizeof config, .seed = seed, .nodes = machine.boards,
        .can = {.first_id = 0x680, .bit_rate = 500000, .keeps_order = true},
        .erase_us = machine.chip->erase_us, .cycle_us = (uint32_t)cycle_us(),
        .boot = boot, .started = started,
    };
    if (machine.links == TWO_BUSES) config.second_can = config.can;
    if (machine.links == BUS_AND_GATEWAY) config.second_gateway_us = GATEWAY_US;
    if (machine.has_separate_bank) {
        config.configured = derive_timeouts;
        config.erases_in_background = true;
        config.word_write_us = WORD_WRITE_US;
        config.processor_us = PROCESSOR_US;
        config.foreign_load = machine.has_busy_bus ? FOREIGN_LOAD : 0;
    }
    machine.trace = trace;
    machine.rig = new_rig(&config);
    next_command_us = highest_token = 0;
    QUORING_RIG_VARIABLE(machine.rig, commands);
}

void print_machine(void)
{
    printf("%s, %s", machine.has_witness ? "witness" : machine.boards == 5 ? "five" : "three", machine.chip->name);
    if (machine.has_separate_bank) printf(", timeout of %lu ms", (unsigned long)machine.chip->timeout_us / MS);
    if (machine.has_busy_bus) printf(", busy bus");
    if (machine.links != ONE_BUS) printf(machine.links == TWO_BUSES ? ", two buses" : ", gateway");
    if (machine.preferred != QUORING_NO_NODE) printf(", prefers %u", machine.preferred);
    if (machine.applies_slowly) printf(", slow apply");
    if (machine.has_key) printf(", key");
    if (machine.sends_frames) printf(", frames");
    print_firmware();
}

/* The simulator accepts correct firmware, and names each injected bug. The firmware keeps a valve
 * open for a while after each command. QUORING_LONG=1 runs more seeds. */
#include <string.h>

#include "quoring_test.h"
#include "quoring_time.h"
#include "quoring_updates.h"
#include "quoring_witness.h"
#include "world.h"

enum { TIMEOUT_US = 500 * MS, OPEN_US = 2 * SECOND, RUN_US = 40 * SECOND };

typedef enum {
    NONE, READS_CLOCK, STORES_CYCLE_TIME, DEADLINE_READS_CLOCK, STORES_RANDOM, COPIES_PADDING, POINTS_TO_COMMAND,
    POINTS_TO_STATE, POINTS_TO_CONSTANT, COUNTS_OUTSIDE, ANSWERS_FROM_OUTSIDE, RETURNS_ERROR, STARTS_TIMER_IN_APPLY,
    STARTS_TIMER_AT_CHANGE, CHANGES_STATE_IN_STEP, KEEPS_STATE_AT_BOOT, NAMES_NO_VARIABLE, RESTORE_FORGETS,
    SAVE_FORGETS, SAVE_NEVER_ENDS, RESTORE_REFUSES, LEADER_DRIVES, IGNORES_VERSION, CHANGES_PAGES, STAYS_UNFIT,
    SUBMITS_NOTHING, KEEPS_DEADLINE
} fault_t;

typedef struct {
    fault_t fault;
    uint8_t nodes; /* 0 for 3 */
    quoring_can_t can;
    bool has_witness, has_key, has_fram;
    bool saves_in_pieces;
    bool has_array; /* each board has its own element, instead of one named variable */
    bool polls_in_step;
} product_t;

typedef struct {
    uint64_t open_until;
    uint64_t planted;
    uint32_t commands;
    uint32_t added; /* by the new firmware */
} valve_t;

typedef struct {
    valve_t state;
    quoring_t *node;
    uint8_t firmware;
    uint32_t counted;
    uint64_t cycle_time, timer_end;
} ram_t;

static product_t product;
static ram_t rams[8];
static struct { unsigned take_backs, new_commands, generation; uint8_t firmware[8]; } seen;

static ram_t *ram_of(uint8_t id) { return &rams[product.has_array ? id : 0]; }

/* ---- The firmware ---------------------------------------------------------------------------- */

typedef struct { uint8_t kind; uint32_t value; } padded_t;

__attribute__((noipa)) static void set_fields(padded_t *padded)
{
    padded->kind = 1;
    padded->value = 2;
}

/* The sanitizer may move variables off the stack. */
__attribute__((noipa, no_sanitize_address)) static void copy_padding(void *to)
{
    padded_t padded;
    set_fields(&padded);
    memcpy(to, &padded, sizeof padded);
}

static void plant_in_apply(ram_t *ram, const void *command)
{
    uint64_t *planted = &ram->state.planted;
    switch (product.fault) {
    case READS_CLOCK: *planted = quoring_rig_now_us(); break;
    case STORES_CYCLE_TIME: *planted = ram->cycle_time / MS; break;
    case STORES_RANDOM: *planted = (uint64_t)rand(); break;
    case COPIES_PADDING: copy_padding(planted); break;
    case POINTS_TO_COMMAND: *planted = (uintptr_t)command; break;
    case POINTS_TO_STATE: *planted = (uintptr_t)&ram->state.commands; break;
    case POINTS_TO_CONSTANT: *planted = (uintptr_t) "open"; break;
    case COUNTS_OUTSIDE: *planted = ++ram->counted; break;
    case STARTS_TIMER_IN_APPLY: ram->timer_end = ram->cycle_time + OPEN_US; break;
    default: break;
    }
}

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    ram_t *ram = context;
    const quoring_entry_t *entry = quoring_entry(ram->node);
    CHECK(size == 4);
    ram->state.commands++;
    if (entry->time_us) ram->state.open_until = entry->time_us + OPEN_US;
    if (product.fault == IGNORES_VERSION ? ram->firmware : entry->version) ram->state.added++;
    seen.new_commands += entry->version;
    plant_in_apply(ram, command);
    response[0] = (uint8_t)(product.fault == ANSWERS_FROM_OUTSIDE ? ++ram->counted : ram->state.commands);
    return product.fault == RETURNS_ERROR ? (size_t)-1 : 1;
}

static uint64_t deadline(void *context) { return ((ram_t *)context)->state.open_until; }

static void on_deadline(void *context, uint64_t time_us)
{
    valve_t *state = &((ram_t *)context)->state;
    if (product.fault != KEEPS_DEADLINE) state->open_until = 0;
    state->planted = product.fault == DEADLINE_READS_CLOCK ? quoring_rig_now_us() : time_us;
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    size_t end = product.fault == SAVE_FORGETS ? offsetof(valve_t, commands) : sizeof(valve_t);
    if (product.fault == SAVE_NEVER_ENDS) offset = 0;
    if (size > end - offset) size = end - offset;
    memcpy(bytes, (uint8_t *)&((ram_t *)context)->state + offset, size);
    return size;
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    valve_t *state = &((ram_t *)context)->state;
    uint32_t commands = state->commands;
    memcpy((uint8_t *)state + offset, bytes, size);
    if (product.fault == RESTORE_FORGETS) state->commands = commands;
    return product.fault == RESTORE_REFUSES ? -1 : 0;
}

static void add_additions(quoring_config_t *config, uint8_t firmware)
{
    quoring_time_t time = {.option.size = sizeof time, .deadline = deadline, .on_deadline = on_deadline, .local_deadline = deadline};
    quoring_versions_t versions = {.option.size = sizeof versions, .known = firmware};
    quoring_witness_option_t witness = {.option.size = sizeof witness, .id = 2};
    EXPECT(quoring_add_time(config, &time), QUORING_OK);
    if (firmware == QUORING_NEW_FIRMWARE) EXPECT(quoring_add_versions(config, &versions), QUORING_OK);
    if (product.has_witness) EXPECT(quoring_add_witness(config, &witness), QUORING_OK);
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    ram_t *ram = ram_of(id);
    CHECK(context == &product);
    seen.take_backs += firmware < seen.firmware[id];
    seen.firmware[id] = firmware;
    if (product.has_array && product.fault != KEEPS_STATE_AT_BOOT) memset(ram, 0, sizeof *ram);
    ram->firmware = firmware;
    config->election_timeout_us = TIMEOUT_US;
    config->lease_drift_ppm = 20000;
    config->key = product.has_key ? KEY : NULL;
    config->flash.overwrites = product.has_fram;
    if (product.fault == CHANGES_PAGES) config->flash.log_pages += firmware;
    config->app = (quoring_app_t){.context = ram, .apply = apply};
    if (product.saves_in_pieces) {
        config->app.save = save;
        config->app.restore = restore;
    } else {
        config->app.state = &ram->state;
        config->app.state_size = firmware == QUORING_NEW_FIRMWARE ? sizeof(valve_t) : offsetof(valve_t, added);
    }
    add_additions(config, firmware);
}

static void started(void *context, uint8_t id, quoring_t *node)
{
    CHECK(context == &product);
    ram_of(id)->node = node;
    if (product.fault == STAYS_UNFIT) quoring_fit_until(node, 0);
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    ram_t *ram = ram_of(id);
    quoring_status_t status;
    CHECK(context == &product);
    CHECK(ram->node == node);
    if (product.polls_in_step) quoring_poll(node);
    quoring_status(node, &status);
    seen.generation |= status.generation;
    ram->cycle_time = now_us;
    switch (product.fault) {
    case LEADER_DRIVES: return status.role == QUORING_LEADER ? UINT64_MAX : 0;
    case CHANGES_STATE_IN_STEP: ram->state.commands = 0; break;
    case STARTS_TIMER_IN_APPLY: break;
    case STARTS_TIMER_AT_CHANGE:
        if (ram->counted != ram->state.commands) ram->timer_end = now_us + OPEN_US;
        ram->counted = ram->state.commands;
        break;
    default: ram->timer_end = quoring_local_deadline(node);
    }
    return ram->timer_end < quoring_drive_end(node) ? ram->timer_end : quoring_drive_end(node);
}

static void operate(void *context, uint8_t id, quoring_t *node, uint32_t random)
{
    CHECK(context == &product);
    CHECK(ram_of(id)->node == node);
    if (product.fault != SUBMITS_NOTHING) quoring_forget(node, quoring_submit(node, &random, sizeof random));
}

/* ---- The tests ------------------------------------------------------------------------------- */

static quoring_rig_t *rig;

static void new_rig(product_t tested, uint64_t seed)
{
    quoring_rig_config_t config = {
        .size = sizeof config, .seed = seed, .nodes = tested.nodes ? tested.nodes : 3, .can = tested.can,
        .cycle_us = 50 * MS, .context = &product, .boot = boot, .started = started, .step = step, .operate = operate,
    };
    quoring_rig_free(rig);
    product = tested;
    memset(rams, 0, sizeof rams);
    memset(seen.firmware, 0, sizeof seen.firmware);
    rig = quoring_rig_new(&config);
    if (!product.has_array && product.fault != NAMES_NO_VARIABLE) QUORING_RIG_VARIABLE(rig, rams[0]);
}

static const char *first_failure(product_t tested, uint64_t seeds)
{
    const char *failure = NULL;
    for (uint64_t seed = 1; seed <= seeds && !failure; seed++) {
        new_rig(tested, seed);
        quoring_rig_run(rig, RUN_US, QUORING_FAULT_ALL);
        failure = quoring_rig_finish(rig);
    }
    return failure;
}

#define PASSES(...) SAYS(first_failure((product_t){__VA_ARGS__}, getenv("QUORING_LONG") ? 100 : 3), NULL)
#define FINDS(words, ...) SAYS(first_failure((product_t){.fault = __VA_ARGS__}, 30), words)

static void right_firmware_passes(void)
{
    const quoring_can_t can = {.first_id = 0x680, .bit_rate = 250000};
    const quoring_can_t can_fd = {.bit_rate = 500000, .data_bit_rate = 2000000, .keeps_order = true,
                                  .flags = QUORING_CAN_FD | QUORING_CAN_EXTENDED};
    PASSES(.nodes = 1);
    PASSES(.nodes = 2, .has_fram = true);
    PASSES(.polls_in_step = true);
    PASSES(.nodes = 4, .saves_in_pieces = true);
    PASSES(.nodes = 5, .has_array = true);
    PASSES(.can = can);
    PASSES(.can = can_fd, .has_key = true);
    PASSES(.has_witness = true);
    PASSES(.has_witness = true, .can = can);
}

static void boards_are_replaced_and_updates_go_forth_and_back(void)
{
    memset(&seen, 0, sizeof seen);
    for (uint64_t seed = 1; !seen.take_backs || !seen.new_commands || !seen.generation; seed++) {
        CHECK(seed < 20);
        new_rig((product_t){.fault = NONE}, seed);
        SAYS(quoring_rig_run(rig, RUN_US, QUORING_FAULT_FIRMWARE | QUORING_FAULT_BLANK), NULL);
    }
}

static void each_fault_is_named(void)
{
    FINDS("reads the clock", READS_CLOCK);
    FINDS("reads the clock", DEADLINE_READS_CLOCK);
    FINDS("must remove the deadline", KEEPS_DEADLINE);
    FINDS("uses a clock", STORES_CYCLE_TIME);
    FINDS("a random number", STORES_RANDOM);
    FINDS("padding", COPIES_PADDING);
    FINDS("a pointer", POINTS_TO_COMMAND);
    FINDS("a pointer", POINTS_TO_STATE, .has_array = true);
    if (sizeof(void *) == 8) {
        FINDS("a pointer at byte 8", POINTS_TO_STATE);
        FINDS("a pointer at byte 8", POINTS_TO_CONSTANT);
    }
    FINDS("outside of the state", COUNTS_OUTSIDE);
    FINDS("responses differ", ANSWERS_FROM_OUTSIDE);
    FINDS("size of its response", RETURNS_ERROR);
    FINDS("timer is started in `apply`", STARTS_TIMER_IN_APPLY);
    FINDS("when the state changes", STARTS_TIMER_AT_CHANGE);
    FINDS("changed outside of `apply`", CHANGES_STATE_IN_STEP);
    FINDS("`boot` must reset", KEEPS_STATE_AT_BOOT, .has_array = true);
    FINDS("QUORING_RIG_VARIABLE", NAMES_NO_VARIABLE);
    FINDS("QUORING_RIG_VARIABLE", NAMES_NO_VARIABLE, .saves_in_pieces = true);
    FINDS("forgets a field", RESTORE_FORGETS, .saves_in_pieces = true);
    FINDS("forgets a field", SAVE_FORGETS, .saves_in_pieces = true);
    FINDS("never returns 0", SAVE_NEVER_ENDS, .saves_in_pieces = true);
    FINDS("has halted", RESTORE_REFUSES, .saves_in_pieces = true);
    FINDS("drive the output at once", LEADER_DRIVES);
    FINDS("firmware differs", IGNORES_VERSION);
    FINDS("does not start", CHANGES_PAGES);
    FINDS("does not recover", STAYS_UNFIT);
    FINDS("nothing was tested", SUBMITS_NOTHING);
}

static void a_seed_repeats_its_failure(void)
{
    char first[640];
    strcpy(first, first_failure((product_t){.fault = COUNTS_OUTSIDE}, 30));
    SAYS(first, "Seed ");
    FINDS(first, COUNTS_OUTSIDE);
}

static uint8_t active_after_a_while(void)
{
    SAYS(quoring_rig_run(rig, 10 * SECOND, 0), NULL);
    return quoring_rig_driver(rig);
}

static void lost_logs_are_noticed(uint64_t operated_us)
{
    new_rig((product_t){.fault = NONE}, 1);
    CHECK(active_after_a_while() != QUORING_NO_NODE);
    for (uint8_t id = 0; id < 3; id++) quoring_rig_replace(rig, id);
    quoring_rig_run(rig, operated_us, 0);
    SAYS(quoring_rig_finish(rig), "a finished command is gone");
}

static void the_faults_of_a_scenario_last_until_the_finish(void)
{
    new_rig((product_t){.fault = NONE}, 1);
    uint8_t first = active_after_a_while();
    quoring_rig_power(rig, first, false, QUORING_OLD_FIRMWARE);
    uint8_t second = active_after_a_while();
    CHECK(!quoring_rig_node(rig, first));
    quoring_t *node = quoring_rig_node(rig, second);
    CHECK(rams[0].node == node);
    quoring_rig_plug(rig, second, false);
    CHECK(active_after_a_while() == QUORING_NO_NODE);
    SAYS(quoring_rig_finish(rig), NULL);
    SAYS(quoring_rig_finish(rig), NULL);
}

static void wrong_calls_are_named(void)
{
    FINDS("1 to 8", NONE, .nodes = 9);
    new_rig((product_t){.fault = NONE}, 1);
    quoring_rig_plug(rig, 3, false);
    SAYS(quoring_rig_run(rig, SECOND, 0), "board 3");
    new_rig((product_t){.fault = NONE}, 1);
    quoring_rig_run(rig, SECOND, 0);
    QUORING_RIG_VARIABLE(rig, rams[1]);
    SAYS(quoring_rig_finish(rig), "before the first run");
}

static void expect_exit(void) { _Exit(!strstr(quoring_rig_finish(rig), "waits in a loop")); }

/* The simulator ends the program here, so this test is the last one. */
static void a_loop_that_waits_is_ended(void)
{
    new_rig((product_t){.fault = NONE}, 1);
    quoring_rig_run(rig, MS, 0);
    CHECK(freopen("/dev/null", "w", stderr));
    atexit(expect_exit);
    while (quoring_rig_now_us() < SECOND) {}
}

int main(void)
{
    each_fault_is_named();
    a_seed_repeats_its_failure();
    boards_are_replaced_and_updates_go_forth_and_back();
    lost_logs_are_noticed(0);
    lost_logs_are_noticed(10 * SECOND);
    the_faults_of_a_scenario_last_until_the_finish();
    wrong_calls_are_named();
    right_firmware_passes();
    a_loop_that_waits_is_ended();
    return 1;
}

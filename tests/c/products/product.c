/* A random product, and the devices on its bus. */
#include "products.h"

#include "quoring_time.h"

enum { SENSOR_ID = 0x181, TOOL_ID = 0x210, DRIVE_ID = 0x202, HEALTH_ID = 0x330 };
enum { RETRY_US = 250 * MS, ERASE_US = 22 * MS };

quoring_rig_t *rig;
product_t product;
plant_t plant;

static uint64_t random_state;

static struct {
    pump_t pump;
    bool saves_history;
    uint64_t rest_end_us;
    quoring_input_t sensor;
    quoring_command_input_t tool;
    quoring_output_t drive;
    quoring_command_t switching;
} ram;

uint32_t below(uint32_t bound)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(random_state >> 33) % bound;
}

/* ---- The state ------------------------------------------------------------------------------- */

/* The product forgets to refuse an interval of 0, which keeps the deadline. */
static void flush(void *context, uint64_t time_us)
{
    pump_t *pump = context;
    pump->flushes += pump->interval != 0; /* the simulator compares states between two calls */
    pump->next_flush_us = pump->interval == NO_INTERVAL ? 0 : time_us + (uint64_t)pump->interval * SECOND;
}

static uint64_t next_flush(void *context) { return ((pump_t *)context)->next_flush_us; }

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)size, (void)response;
    pump_t *pump = context;
    const uint8_t *bytes = command;
    uint16_t value = (uint16_t)(bytes[1] | bytes[2] << 8);
    uint64_t time_us = product.is_mixed ? 0 : quoring_entry(quoring_controller_node())->time_us;
    if (bytes[0] == SWITCH || bytes[0] == KEY) {
        pump->starts += value && !pump->is_on;
        pump->is_on = (uint8_t)value;
    } else if (bytes[0] == NOTE) {
        pump->note = value;
        pump->noted_us = time_us;
        pump->notes++;
    } else if (bytes[0] == INTERVAL) {
        pump->interval = value;
        flush(pump, time_us);
    } else {
        pump->history = value;
    }
    return 0;
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    const pump_t *pump = context;
    size_t count = 0;
    for (size_t end = sizeof *pump + (ram.saves_history ? pump->history : 0); count < size && offset < end; offset++) {
        ((uint8_t *)bytes)[count++] = offset < sizeof *pump ? ((const uint8_t *)pump)[offset] : 0;
    }
    return count;
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    if (offset < sizeof(pump_t)) memcpy((uint8_t *)context + offset, bytes, earlier(size, sizeof(pump_t) - offset));
    return 0;
}

static bool is_repeat(const void *command, size_t size)
{
    const uint8_t *bytes = command;
    return size == COMMAND_BYTES && bytes[0] == KEY && bytes[1] == ram.pump.is_on;
}

/* ---- The firmware ---------------------------------------------------------------------------- */

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context;
    config->frame = 128;
    config->lease_drift_ppm = 200;
    config->snapshot_after = 64;
    config->flash.log_pages = 5;
    config->flash.snapshot_pages = 1;
    config->app = (quoring_app_t){.context = &ram.pump, .apply = apply, .state = &ram.pump, .state_size = sizeof ram.pump};
    if (!product.is_mixed) {
        config->app = (quoring_app_t){.context = &ram.pump, .apply = apply, .save = save, .restore = restore};
        quoring_add_time(config, &(quoring_time_t){.option.size = sizeof(quoring_time_t), .deadline = next_flush, .on_deadline = flush});
    }
    ram.saves_history = firmware == QUORING_OLD_FIRMWARE;
    ram.sensor = (quoring_input_t){.id = SENSOR_ID, .size = 1, .bus = product.command_bus, .timeout_us = SENSOR_TIMEOUT_US};
    ram.tool = (quoring_command_input_t){.id = TOOL_ID, .size = COMMAND_BYTES, .bus = product.command_bus};
    ram.drive = (quoring_output_t){.id = DRIVE_ID, .size = 1, .period_us = product.period_us};
    if (product.has_sensor) quoring_add_input(&ram.sensor);
    if (product.period_us) quoring_add_output(&ram.drive);
    if (product.control == KEYPAD) quoring_add_repeat_filter(is_repeat);
    quoring_add_command_input(&ram.tool);
    quoring_add_service(HEALTH_ID, 0);
    plant.views[id].heats = false;
}

static int (*read_of_rig)(void *context, uint32_t offset, void *bytes, size_t size);

static int read_unless_broken(void *context, uint32_t offset, void *bytes, size_t size)
{
    return plant.has_broken_flash[qrig_entered()->id] ? QUORING_E_FLASH : read_of_rig(context, offset, bytes, size);
}

static void configured(void *context, uint8_t id, quoring_config_t *config)
{
    (void)context, (void)id;
    const quoring_flash_timing_t timing = {.write_us = 1, .erase_us = ERASE_US, .erases_in_background = rig->config.erases_in_background};
    if (quoring_derive_timeouts(config, &timing, 10, 0, &product.longest_gap_us) != QUORING_OK) qrig_exit("no timeout suits the product.");
    product.timeout_us = config->election_timeout_us;
    read_of_rig = config->flash.read;
    config->flash.read = read_unless_broken;
}

static void control(uint64_t now_us)
{
    const uint8_t wanted[COMMAND_BYTES] = {SWITCH, ram.sensor.data[0] == product.on_byte};
    if (product.control == SELECTOR && wanted[1] != ram.pump.is_on) either_submit(&ram.switching, wanted, sizeof wanted);
    bool runs = either_drives() && ram.pump.is_on;
    if (!runs) ram.rest_end_us = now_us + product.rest_us;
    else if (!product.period_us && now_us >= ram.rest_end_us) either_drive_pin(UINT64_MAX);
    ram.drive.data[0] = ram.pump.is_on;

    view_t *view = &plant.views[qrig_entered()->id];
    *view = (view_t){ram.pump, view->applied, rig->now, runs};
}

/* ---- The devices ----------------------------------------------------------------------------- */

void send_command(uint8_t kind, uint16_t value)
{
    if (plant.queued == sizeof plant.commands / sizeof *plant.commands) return;
    memcpy(plant.commands[plant.queued++], (const uint8_t[]){kind, (uint8_t)value, (uint8_t)(value >> 8)}, COMMAND_BYTES);
}

/* A frame must not wait in the device for a cut bus. */
static bool send(quoring_can_frame_t frame, uint64_t now_us) { return quoring_rig_send_until(&frame, 0, now_us + 20 * MS) != QUORING_BUSY; }

static void step_panel(void *context, uint64_t now_us)
{
    (void)context;
    if (product.has_sensor && !plant.is_silent && now_us >= plant.sensor_due_us) {
        plant.sensor_due_us = now_us + SENSOR_US;
        send((quoring_can_frame_t){SENSOR_ID, 1, {plant.wish ? product.on_byte : !product.on_byte}}, now_us);
    }
    bool is_pressed = product.control == KEYPAD || (product.control == PANEL && plant.newest.pump.is_on != plant.wish);
    if (is_pressed && now_us >= plant.press_due_us) {
        plant.press_due_us = now_us + (product.control == KEYPAD ? SENSOR_US : RETRY_US);
        send_command(product.control == KEYPAD ? KEY : SWITCH, plant.wish);
    }
    const uint8_t *oldest = plant.commands[0];
    if (plant.queued && send((quoring_can_frame_t){TOOL_ID, COMMAND_BYTES, {oldest[0], oldest[1], oldest[2]}}, now_us)) {
        memmove(plant.commands, plant.commands + 1, --plant.queued * sizeof *plant.commands);
    }
}

static void hear_drive(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    if (frame->id != DRIVE_ID) return;
    plant.longest_frame_gap_us = later(plant.longest_frame_gap_us, rig->now - plant.frame_us);
    plant.frame_us = rig->now;
    if (frame->data[0]) plant.run_frame_us = rig->now;
}

static const controller_calls_t *hearing_calls;

static void hear_unless_deaf(uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags)
{
    if (frame->id != SENSOR_ID || !plant.is_deaf[qrig_entered()->id]) hearing_calls->hear[bus](frame, flags);
}

static void hear_first(const quoring_can_frame_t *frame, uint8_t flags) { hear_unless_deaf(0, frame, flags); }
static void hear_second(const quoring_can_frame_t *frame, uint8_t flags) { hear_unless_deaf(1, frame, flags); }

static bool is_rust(uint8_t id) { return product.is_mixed && (rig->config.seed + id) % 2; }

/* ---- The machine ----------------------------------------------------------------------------- */

static product_t draw_product(bool is_mixed)
{
    static const uint32_t PERIODS_US[] = {0, 0, 0, 50 * MS, SECOND, 2 * SECOND};
    product_t drawn = {.is_mixed = is_mixed};
    drawn.control = below(is_mixed ? KEYPAD : KEYPAD + 1);
    drawn.on_byte = (uint8_t)below(2);
    drawn.has_sensor = drawn.control == SELECTOR || below(2);
    drawn.period_us = PERIODS_US[below(6)];
    drawn.rest_us = !drawn.period_us && below(2) ? 300 * MS : 0;
    drawn.buses = below(4) ? 1 : 2;
    drawn.command_bus = (uint8_t)below(drawn.buses);
    return drawn;
}

void new_machine(uint64_t seed, bool is_mixed)
{
    static controller_calls_t calls;
    random_state = seed * 0x9E3779B97F4A7C15u;
    product = draw_product(is_mixed);
    plant = (plant_t){.wish = false};
    quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = BOARDS, .boot = boot, .configured = configured};
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = below(2) ? 250000 : 500000, .keeps_order = true};
    if (product.buses == 2) config.second_can = config.can;
    config.erase_us = ERASE_US;
    config.erases_in_background = below(3) == 0;
    config.goes_on_after_halt = true;
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    allow_rust_boards(rig, is_rust, COMMAND_BYTES);
    calls = *(hearing_calls = rig->controller);
    calls.hear[0] = hear_first;
    calls.hear[1] = hear_second;
    rig->controller = &calls;
    rig->allows_mistakes = true;
    QUORING_RIG_VARIABLE(rig, ram);
    quoring_rig_add_device_on(rig, product.command_bus, &(quoring_rig_device_t){.cycle_us = 5 * MS, .step = step_panel});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = SECOND, .hear = hear_drive});
}

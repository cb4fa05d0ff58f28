/* The product: its state, the control of the pumps, and the panel. */
#include "pump.h"

enum { STATUS_CYCLE_US = 100 * MS };
enum { SILENCE_US = 500 * MS };  /* a device that is silent for this long counts as failed */
enum { OLDEST_KEY_MS = 300 };    /* a frame of the panel counts for this long */
enum { PATIENCE_US = 500 * MS }; /* a leader accepts a press within this time, or never */

pump_t pump;
const quoring_can_t pump_bus = {.first_id = FIRST_ID, .bit_rate = BIT_RATE};

/* ---- The state ------------------------------------------------------------------------------- */

/* A command of one byte says whether to fill the tank. One of two bytes is the number of a press,
 * and its key. Two leaders may both submit the same press, so only the next number counts. */
static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)response;
    state_t *state = context;
    const uint8_t *bytes = command;
    if (size == 1) state->is_filling = bytes[0];
    if (size != 2 || bytes[0] != (uint8_t)(state->presses + 1)) return 0;
    state->presses++;
    state->last_key = bytes[1];
    if (bytes[1] == START) state->is_on = true;
    if (bytes[1] == STOP) state->is_on = false;
    if (bytes[1] == SWAP) state->duty = !state->duty;
    return 0;
}

void pump_configure(quoring_config_t *config)
{
    config->nodes = NODES;
    config->frame = FRAME;
    config->lease_drift_ppm = DRIFT_PPM;
    config->app = (quoring_app_t){.context = &pump.state, .apply = apply, .state = &pump.state, .state_size = sizeof pump.state};
    pump.id = config->id;
    pump.level = (quoring_input_t){.id = LEVEL_ID, .size = 1, .timeout_us = SILENCE_US};
    pump.drive_faults = (quoring_input_t){.id = DRIVE_STATUS_ID, .size = 1, .timeout_us = SILENCE_US};
    pump.key = (quoring_input_t){.id = KEY_ID, .size = KEY_SIZE};
    pump.drive = (quoring_output_t){.id = DRIVE_ID, .size = 1, .period_us = 50 * MS};
    pump.pressing.within_us = PATIENCE_US;
    quoring_add_input(&pump.level);
    quoring_add_input(&pump.drive_faults);
    quoring_add_input(&pump.key);
    quoring_add_output(&pump.drive);
    quoring_add_service(HEALTH_ID, 0);
}

/* ---- The pumps ------------------------------------------------------------------------------- */

/* Returns one bit for each pump that should run. */
static uint8_t choose_pumps(uint8_t level, uint8_t faults)
{
    if (!pump.state.is_on || !pump.state.is_filling || level >= HIGH_LEVEL) return 0;
    uint8_t duty = pump.state.duty ? 2 : 1;
    uint8_t chosen = faults & duty ? 3 - duty : duty;
    return chosen & ~faults;
}

/* Between the two levels, the direction depends on the past, which the next holder may have missed.
 * So it is part of the state. */
static void follow_level(uint8_t level)
{
    uint8_t is_filling = level <= LOW_LEVEL || (pump.state.is_filling && level < HIGH_LEVEL);
    if (is_filling != pump.state.is_filling) quoring_controller_submit(&pump.switching, &is_filling, sizeof is_filling);
}

/* ---- The panel ------------------------------------------------------------------------------- */

/* The panel repeats a press until the status shows it. The guard refuses one that has waited behind
 * a loose plug. */
static void take_press(const uint8_t *press, uint32_t now_ms)
{
    if (!quoring_guard_accept(&pump.panel_guard, press, now_ms)) return;
    if (press[KEY_NUMBER] != (uint8_t)(pump.state.presses + 1)) return;
    const uint8_t command[] = {press[KEY_NUMBER], press[KEY_KEY]};
    quoring_controller_submit(&pump.pressing, command, sizeof command);
}

/* After an old status, the panel would number its next press wrongly. So it follows a read, and
 * must not come late. */
static void send_status(uint64_t now_us)
{
    quoring_can_frame_t frame = {.id = STATUS_ID + pump.id, .size = STATUS_SIZE};
    quoring_guard_time(&pump.panel_guard, (uint32_t)(now_us / MS), frame.data);
    frame.data[STATUS_NUMBER] = (uint8_t)pump.state.presses;
    frame.data[STATUS_KEY] = pump.state.last_key;
    frame.data[STATUS_IS_ON] = pump.state.is_on;
    frame.data[STATUS_DUTY] = pump.state.duty;
    frame.data[STATUS_IS_DRIVEN] = quoring_controller_drives();
    quoring_controller_send(0, &frame, 0, pump.next_status_us);
}

/* The leader answers, not the holder, so that the panel works when no board is fit to drive. */
static void answer_panel(uint64_t now_us)
{
    quoring_status_t status;
    quoring_status(quoring_controller_node(), &status);
    if (status.role != QUORING_LEADER) return;
    if (pump.guard_term != status.term) {
        pump.guard_term = status.term;
        quoring_guard_start(&pump.panel_guard, OLDEST_KEY_MS, OLDEST_KEY_MS, quoring_crc32c(0, &status.term, sizeof status.term));
    }
    if (pump.key.count > 0) take_press(pump.key.data, (uint32_t)(now_us / MS));
    if (pump.reading.has_ended && pump.reading.result == QUORING_OK) send_status(now_us);
    if (now_us >= pump.next_status_us && quoring_controller_read(&pump.reading)) pump.next_status_us = now_us + STATUS_CYCLE_US;
}

void pump_control(uint64_t now_us)
{
    uint8_t level = pump.level.data[0];
    if (quoring_controller_drives()) follow_level(level);
    pump.drive.data[0] = choose_pumps(level, pump.drive_faults.data[0]);
    answer_panel(now_us);
}

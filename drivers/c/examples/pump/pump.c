/* The product: its state, the control of the pumps, and the panel. */
#include "pump.h"

enum { STATUS_CYCLE_US = 100 * MS };
enum { SILENCE_US = 500 * MS }; /* a device that is silent for this long counts as failed */
enum { FILL = 1, PRESS };       /* the first byte of a command */

/* The controller applies it if it may have lost a key press. */
static const uint8_t stop_command[] = {PRESS, STOP};

pump_t pump;
const quoring_can_t pump_bus = {.first_id = FIRST_ID, .bit_rate = BIT_RATE};

/* ---- The state ------------------------------------------------------------------------------- */

/* The second byte of a command is the fill flag, or the key that was pressed. */
static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)response;
    state_t *state = context;
    const uint8_t *bytes = command;
    if (size == 2 && bytes[0] == FILL) state->is_filling = bytes[1];
    if (size != 2 || bytes[0] != PRESS) return 0;
    state->presses++;
    if (bytes[1] == START) state->is_on = true;
    if (bytes[1] == STOP) state->is_on = false;
    if (bytes[1] == SWAP) state->duty = !state->duty;
    return 0;
}

void pump_configure(quoring_config_t *config)
{
    config->nodes = NODES;
    config->frame = FRAME;
    config->election_timeout_us = SECOND; /* with 0, different chips would derive different ones */
    config->lease_drift_ppm = DRIFT_PPM;
    config->app = (quoring_app_t){.context = &pump.state, .apply = apply, .state = &pump.state, .state_size = sizeof pump.state};
    pump.id = config->id;
    pump.level = (quoring_input_t){.id = LEVEL_ID, .size = 1, .timeout_us = SILENCE_US};
    pump.drive_faults = (quoring_input_t){.id = DRIVE_STATUS_ID, .size = 1, .timeout_us = SILENCE_US};
    pump.key = (quoring_command_input_t){.id = KEY_ID, .size = 1, .tag = PRESS};
    pump.drive = (quoring_output_t){.id = DRIVE_ID, .size = 1, .period_us = 50 * MS};
    quoring_add_input(&pump.level);
    quoring_add_monitored_input(&pump.drive_faults); /* a drive may be silent until it is commanded */
    quoring_add_command_input(&pump.key);
    quoring_add_output(&pump.drive);
    quoring_add_stop_command(stop_command, sizeof stop_command);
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

/* Between the two levels, the direction depends on history that the next active node may have
 * missed. So it is part of the state. */
static void follow_level(uint8_t level)
{
    uint8_t is_filling = level <= LOW_LEVEL || (pump.state.is_filling && level < HIGH_LEVEL);
    const uint8_t command[] = {FILL, is_filling};
    if (is_filling != pump.state.is_filling) quoring_controller_submit(&pump.switching, command, sizeof command);
}

/* ---- The panel ------------------------------------------------------------------------------- */

/* The leader sends it, not the lease holder, so that the panel works when no board is healthy
 * enough to drive. */
static void send_status(uint64_t now_us)
{
    quoring_status_t status;
    quoring_status(quoring_controller_node(), &status);
    if (status.role != QUORING_LEADER || now_us < pump.next_status_us) return;
    pump.next_status_us = now_us + STATUS_CYCLE_US;
    quoring_can_frame_t frame = {.id = STATUS_ID + pump.id, .size = STATUS_SIZE};
    frame.data[STATUS_PRESSES] = (uint8_t)pump.state.presses;
    frame.data[STATUS_IS_ON] = pump.state.is_on;
    frame.data[STATUS_DUTY] = pump.state.duty;
    frame.data[STATUS_IS_DRIVEN] = quoring_controller_drives();
    quoring_controller_send(0, &frame, 0, pump.next_status_us);
}

void pump_control(uint64_t now_us)
{
    uint8_t level = pump.level.data[0];
    follow_level(level);
    pump.drive.data[0] = choose_pumps(level, pump.drive_faults.data[0]);
    send_status(now_us);
}

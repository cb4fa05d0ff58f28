/* The product: its state, the control of the pumps, and the panel. */
#include "pump.h"

enum { DRIVE_CYCLE_US = 50 * MS, STATUS_CYCLE_US = 100 * MS };
enum { SILENCE_US = 500 * MS };  /* a device that is silent for this long counts as failed */
enum { FITNESS_US = 200 * MS };  /* three cycles and an erase, with a reserve */
enum { OLDEST_KEY_MS = 300 };    /* a frame of the panel counts for this long */
enum { PATIENCE_US = 500 * MS }; /* a leader accepts a command within this time, or never */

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
    pump.id = config->id;
    config->cluster = pump.cluster;
    config->nodes = NODES;
    config->frame = FRAME;
    config->lease_drift_ppm = DRIFT_PPM;
    config->app = (quoring_app_t){.context = &pump.state, .apply = apply, .state = &pump.state, .state_size = sizeof pump.state};
}

void pump_begin(quoring_t *node)
{
    pump.node = node;
    quoring_require_commission(node);
    quoring_fit_until(node, 0);
}

bool pump_is_over(quoring_request_t *request)
{
    if (*request > 0 && quoring_result(pump.node, *request, NULL, NULL) == QUORING_BUSY) return false;
    *request = 0;
    return true;
}

/* ---- Frames of other devices ----------------------------------------------------------------- */

static void fill(inbox_t *inbox, const quoring_can_frame_t *frame, uint8_t size)
{
    if (inbox->is_full || frame->size != size) return;
    for (uint8_t at = 0; at < size; at++) inbox->data[at] = frame->data[at];
    inbox->is_full = true;
}

bool pump_take(inbox_t *inbox, uint8_t data[8])
{
    if (!inbox->is_full) return false;
    for (uint8_t at = 0; at < 8; at++) data[at] = inbox->data[at];
    inbox->is_full = false;
    return true;
}

void pump_hear(const quoring_can_frame_t *frame, uint8_t flags)
{
    if (flags != 0) return;
    if (frame->id == LEVEL_ID) fill(&pump.level.inbox, frame, 1);
    if (frame->id == DRIVE_STATUS_ID) fill(&pump.drive_faults.inbox, frame, 1);
    if (frame->id == KEY_ID) fill(&pump.key, frame, KEY_SIZE);
    if (frame->id - CLUSTER_ID < NODES) fill(&pump.announcements[frame->id - CLUSTER_ID], frame, 4);
    if (frame->id == SERIAL_ID) fill(&pump.serial, frame, 4);
}

/* Updates a reading, and returns whether its device is still heard. */
static bool refresh(reading_t *reading, uint64_t now_us)
{
    uint8_t data[8];
    if (pump_take(&reading->inbox, data)) {
        reading->value = data[0];
        reading->valid_until = now_us + SILENCE_US;
    }
    return now_us < reading->valid_until;
}

/* ---- The pumps ------------------------------------------------------------------------------- */

/* Returns one bit for each pump that should run. */
static uint8_t choose_pumps(void)
{
    if (!pump.state.is_on || !pump.state.is_filling || pump.level.value >= HIGH_LEVEL) return 0;
    uint8_t duty = pump.state.duty ? 2 : 1;
    uint8_t chosen = pump.drive_faults.value & duty ? 3 - duty : duty;
    return chosen & ~pump.drive_faults.value;
}

/* Between the two levels, the direction depends on the past, which the next holder may have missed.
 * So it is part of the state. */
static void follow_level(void)
{
    uint8_t is_filling = pump.level.value <= LOW_LEVEL || (pump.state.is_filling && pump.level.value < HIGH_LEVEL);
    if (!pump_is_over(&pump.switching) || is_filling == pump.state.is_filling) return;
    pump.switching = quoring_submit_within(pump.node, &is_filling, sizeof is_filling, PATIENCE_US);
}

/* With one bus, a board that cannot send also loses the lease. With two, it keeps the lease through
 * the second one, which does not lead to the drive. */
static bool can_send_to_drive(void)
{
#ifdef PUMP_TWO_LINKS
    quoring_link_status_t bus;
    return quoring_link_status(pump.node, QUORING_FIRST_LINK, &bus) == QUORING_OK && bus.fault == QUORING_CAUSE_NONE;
#else
    return true;
#endif
}

/* All boards hear the devices, so each can take over. The drive cannot be changed and checks no
 * token, so its frames are withdrawn when the lease ends. */
static void control(uint64_t now_us)
{
    bool has_level = refresh(&pump.level, now_us);
    bool has_drive = refresh(&pump.drive_faults, now_us);
    if (has_level && has_drive && can_send_to_drive()) quoring_fit_until(pump.node, now_us + FITNESS_US);

    if (now_us < pump.next_drive_us || !quoring_may_drive(pump.node, now_us)) return;
    follow_level();
    const quoring_can_frame_t frame = {.id = DRIVE_ID, .size = 1, .data = {choose_pumps()}};
    if (send_until(&frame, quoring_drive_end(pump.node)) != QUORING_BUSY) pump.next_drive_us = now_us + DRIVE_CYCLE_US;
}

/* ---- The panel ------------------------------------------------------------------------------- */

/* The panel repeats a press until the status shows it. The guard refuses one that has waited behind
 * a loose plug. */
static void take_press(const uint8_t *press, uint32_t now_ms)
{
    if (!quoring_guard_accept(&pump.panel_guard, press, now_ms)) return;
    if (press[KEY_NUMBER] != (uint8_t)(pump.state.presses + 1) || !pump_is_over(&pump.pressing)) return;
    const uint8_t command[] = {press[KEY_NUMBER], press[KEY_KEY]};
    pump.pressing = quoring_submit_within(pump.node, command, sizeof command, PATIENCE_US);
}

/* Returns whether the state was up to date when this cycle of the status began. */
static bool has_read(uint64_t now_us)
{
    if (pump.reading == 0 && now_us >= pump.next_status_us) {
        pump.reading = quoring_read(pump.node);
        pump.next_status_us = now_us + STATUS_CYCLE_US;
    }
    if (pump.reading == 0) return false;
    int result = quoring_result(pump.node, pump.reading, NULL, NULL);
    if (result != QUORING_BUSY) pump.reading = 0;
    return result == QUORING_OK;
}

/* After an old status, the panel would number its next press wrongly. So it must not come late. */
static void send_status(uint64_t now_us)
{
    quoring_can_frame_t frame = {.id = STATUS_ID + pump.id, .size = STATUS_SIZE};
    quoring_guard_time(&pump.panel_guard, (uint32_t)(now_us / MS), frame.data);
    frame.data[STATUS_NUMBER] = (uint8_t)pump.state.presses;
    frame.data[STATUS_KEY] = pump.state.last_key;
    frame.data[STATUS_IS_ON] = pump.state.is_on;
    frame.data[STATUS_DUTY] = pump.state.duty;
    frame.data[STATUS_IS_DRIVEN] = quoring_may_drive(pump.node, now_us);
    send_until(&frame, pump.next_status_us);
}

/* The leader answers, not the holder, so that the panel works when no board is fit to drive. */
static void answer_panel(uint64_t now_us)
{
    uint8_t press[8];
    bool has_press = pump_take(&pump.key, press);
    quoring_status_t status;
    quoring_status(pump.node, &status);
    if (status.role != QUORING_LEADER) return;
    if (pump.guard_term != status.term) {
        pump.guard_term = status.term;
        quoring_guard_start(&pump.panel_guard, OLDEST_KEY_MS, OLDEST_KEY_MS, quoring_crc32c(0, &status.term, sizeof status.term));
    }
    if (has_press) take_press(press, (uint32_t)(now_us / MS));
    if (has_read(now_us)) send_status(now_us);
}

void pump_step(uint64_t now_us)
{
    control(now_us);
    answer_panel(now_us);
}

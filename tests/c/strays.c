/* The simulator names the bytes that `apply` changes outside of the state. It fails a run if the
 * product depends on them, and passes statistics and flags. The product gives a drive its speed. */
#define _POSIX_C_SOURCE 200809L
#include <unistd.h>

#include "quoring_controller.h"
#include "quoring_test.h"
#include "quoring_time.h"
#include "world.h"

enum { DRIVE_ID = 0x202, PANEL_ID = 0x302, PAUSE = 3, TIMER_US = 500 * MS };

typedef enum {
    NONE, SIZE_OF_POINTER, WRONG_POINTER, SPEED_OUTSIDE, PIN_OUTSIDE, DEADLINE_WRITES_OUTSIDE, ANSWERS_FROM_OUTSIDE
} mistake_t;

static mistake_t mistake;

static struct {
    struct { uint64_t pause_end, speed; } state;
    uint64_t commands; /* statistics, directly after the state */
    uint64_t unused[2];
    uint8_t speed;
    bool is_dirty;
    uint64_t next_panel_us;
    quoring_output_t drive;
} ram = {.drive = {.id = DRIVE_ID, .size = 2, .period_us = 50 * MS}};

static bool keeps_speed_outside(void) { return mistake == SPEED_OUTSIDE || mistake == PIN_OUTSIDE; }

/* A command is a speed, or PAUSE. Many change nothing but the statistics and the flag. */
static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)size;
    uint8_t byte = *(const uint8_t *)command;
    uint64_t time_us = quoring_entry(quoring_controller_node())->time_us;
    if (byte == PAUSE) ram.state.pause_end = time_us ? time_us + TIMER_US : 0;
    else if (mistake == PIN_OUTSIDE) ram.speed = byte != 0;
    else if (mistake == SPEED_OUTSIDE) ram.speed = byte;
    else ram.state.speed = byte;
    if (mistake == NONE || mistake == ANSWERS_FROM_OUTSIDE) ram.commands++;
    ram.is_dirty = true;
    response[0] = (uint8_t)ram.commands;
    return mistake == ANSWERS_FROM_OUTSIDE;
}

static uint64_t deadline(void *context)
{
    (void)context;
    return ram.state.pause_end;
}

static void on_deadline(void *context, uint64_t time_us)
{
    (void)context, (void)time_us;
    ram.state.pause_end = 0;
    if (mistake == DEADLINE_WRITES_OUTSIDE) ram.state.speed = ++ram.speed;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    quoring_omit_commissioning_and_repair();
    quoring_add_stop_command("\0", 1);
    config->cluster = 1;
    config->election_timeout_us = 500 * MS;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &ram.state, .state_size = sizeof ram.state};
    if (mistake == SIZE_OF_POINTER) config->app.state_size = sizeof(uint64_t);
    if (mistake == WRONG_POINTER) config->app.state = ram.unused;
    quoring_time_t time = {.option.size = sizeof time, .deadline = deadline, .on_deadline = on_deadline, .without_local_deadline = true};
    if (mistake != WRONG_POINTER) EXPECT(quoring_add_time(config, &time), QUORING_OK);
    if (mistake != PIN_OUTSIDE) quoring_add_output(&ram.drive);
}

/* Without a mistake, the output also changes with the time. The panel gets the statistics. */
static void control(uint64_t now_us)
{
    uint8_t speed = keeps_speed_outside() ? ram.speed : (uint8_t)ram.state.speed;
    ram.is_dirty = false;
    ram.drive.data[0] = speed;
    ram.drive.data[1] = mistake == NONE ? (uint8_t)(now_us / (700 * MS)) : 0;
    if (mistake == PIN_OUTSIDE && speed) quoring_controller_drive_pin(UINT64_MAX);
    if (now_us < ram.next_panel_us) return;
    ram.next_panel_us = now_us + 100 * MS;
    quoring_controller_send(0, &(quoring_can_frame_t){.id = PANEL_ID, .size = 1, .data = {(uint8_t)ram.commands}}, 0, ram.next_panel_us);
}

static void operate(void *context, uint8_t id, quoring_t *node, uint32_t random)
{
    (void)context, (void)id;
    uint8_t byte = random % (PAUSE + 1);
    quoring_forget(node, quoring_submit(node, &byte, 1));
}

static quoring_rig_t *rig;

static const char *failure_of(mistake_t made, uint64_t seed)
{
    quoring_rig_config_t config = {
        .size = sizeof config, .seed = seed, .nodes = 3, .can = {.first_id = 0x680, .bit_rate = 250000, .keeps_order = true},
        .operate_us = 500 * MS, .boot = boot, .operate = operate,
    };
    quoring_rig_free(rig);
    mistake = made;
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, ram);
    quoring_rig_run(rig, 60 * SECOND, QUORING_FAULT_POWER);
    /* This mistake shows only if one board restores a snapshot that the others have not restored.
     * Random faults may never cause that, so wait for a new snapshot, and restart a board. */
    if (made == DEADLINE_WRITES_OUTSIDE) {
        quoring_rig_run(rig, 40 * SECOND, 0);
        quoring_rig_power(rig, 0, true, QUORING_OLD_FIRMWARE);
        quoring_rig_run(rig, 10 * SECOND, 0);
    }
    return quoring_rig_finish(rig);
}

static void each_seed_says(mistake_t made, const char *words)
{
    for (uint64_t seed = 1; seed <= (getenv("QUORING_LONG") ? 30 : 2); seed++) SAYS(failure_of(made, seed), words);
}

static void statistics_cause_one_warning(void)
{
    char printed[512] = "";
    FILE *file = tmpfile();
    int errors = dup(STDERR_FILENO);
    dup2(fileno(file), STDERR_FILENO);
    failure_of(NONE, 1);
    failure_of(NONE, 2);
    dup2(errors, STDERR_FILENO);
    rewind(file);
    CHECK(fgets(printed, sizeof printed, file));
    SAYS(printed, "changes byte 16 of `ram`, outside of the state");
    CHECK(fgetc(file) == EOF);
    fclose(file);
}

int main(void)
{
    statistics_cause_one_warning();
    each_seed_says(NONE, NULL);
    each_seed_says(SIZE_OF_POINTER, "changes byte 8 of `ram`, outside of the state");
    each_seed_says(WRONG_POINTER, "changes byte 8 of `ram`, outside of the state");
    each_seed_says(SPEED_OUTSIDE, "changes byte 40 of `ram`, outside of the state");
    each_seed_says(PIN_OUTSIDE, "changes byte 40 of `ram`, outside of the state");
    each_seed_says(DEADLINE_WRITES_OUTSIDE, "changes byte 40 of `ram`, outside of the state");
    each_seed_says(ANSWERS_FROM_OUTSIDE, "changes byte 16 of `ram`, outside of the state");
    quoring_rig_free(rig);
    return 0;
}

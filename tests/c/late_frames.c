/* A simulated drive never acts on a frame of an ended lease, within the limits of withdrawal and of
 * the guard. `late_frames RUNS` makes that many runs with each; QUORING_LONG=1 makes 10,000. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "quoring_guard.h"
#include "quoring_test.h"
#include "world.h"

enum { NODES = 3, TIMEOUT_US = 250 * MS, CYCLE_US = 25 * MS };
enum { DRIVE_ID = 0x202, STATUS_ID = 0x182, MAX_AGE_MS = 100, HOLD_MS = 600 };
enum { FAULTS = QUORING_FAULT_MACHINE & ~(QUORING_FAULT_BLANK | QUORING_FAULT_FIRMWARE) };

typedef enum { NEITHER, WITHDRAWAL, GUARD } remedy_t;

static remedy_t remedy;
static quoring_rig_t *rig;

static struct {
    uint8_t state;
    quoring_device_t drive;
    uint64_t next_frame_us;
    uint8_t id;
    uint32_t tag;
} board;

static struct {
    quoring_guard_t guard;
    uint32_t token; /* the highest that it has obeyed since its start */
    uint64_t obeyed_us;
} drive;

static struct {
    unsigned long obeyed, refused_late, rescues;
    uint64_t latest_us;
} seen;

static uint32_t ms_of(uint64_t us) { return (uint32_t)(us / MS); }

/* ---- The boards ------------------------------------------------------------------------------ */

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)context, (void)command, (void)size, (void)response;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)firmware;
    board.id = id;
    config->frame = 128;
    config->election_timeout_us = TIMEOUT_US;
    config->heartbeat_us = TIMEOUT_US / 5;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &board.state, .state_size = sizeof board.state};
}

static void hear(void *context, uint8_t id, const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)context, (void)id, (void)flags;
    if (frame->id == STATUS_ID) quoring_device_hear(&board.drive, frame->data, ms_of(quoring_rig_now_us()));
}

static uint64_t step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context, (void)id;
    quoring_can_frame_t frame = {.id = DRIVE_ID, .size = QUORING_GUARD_HEADER_BYTES};
    uint32_t token = quoring_drive_token(node, now_us);
    if (now_us < board.next_frame_us || !quoring_device_header(&board.drive, token, ms_of(now_us), frame.data)) return 0;
    int result = remedy == WITHDRAWAL ? quoring_rig_send_until(&frame, 0, quoring_drive_end(node)) : quoring_rig_send(&frame, 0);
    if (result != QUORING_BUSY) board.next_frame_us = now_us + CYCLE_US;
    return 0;
}

static int continue_log(void *memory, size_t size, const quoring_config_t *config)
{
    return quoring_continue_log(memory, size, config, 1u << board.id, board.tag);
}

/* ---- The drive ------------------------------------------------------------------------------- */

static void start_drive(void *context, uint32_t random)
{
    (void)context;
    quoring_guard_start(&drive.guard, MAX_AGE_MS, HOLD_MS, random);
    drive.token = 0;
}

static void step_drive(void *context, uint64_t now_us)
{
    (void)context;
    quoring_can_frame_t status = {.id = STATUS_ID, .size = QUORING_GUARD_TIME_BYTES};
    quoring_guard_time(&drive.guard, ms_of(now_us), status.data);
    quoring_guard_is_live(&drive.guard, ms_of(now_us));
    quoring_rig_send(&status, 0);
}

static void hear_in_drive(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags;
    quoring_rig_origin_t origin = quoring_rig_origin();
    if (remedy == GUARD && !quoring_guard_accept(&drive.guard, frame->data, ms_of(now_us))) {
        seen.refused_late += origin.late_us > 0;
        return;
    }
    if (origin.late_us > (remedy == GUARD ? MAX_AGE_MS * MS : 0)) quoring_rig_fail("the drive obeys a late frame.");
    if (origin.token < drive.token) quoring_rig_fail("the drive obeys an earlier holder after a later one.");
    drive.token = origin.token;
    drive.obeyed_us = quoring_rig_time_us(rig);
    seen.obeyed++;
    if (origin.late_us > seen.latest_us) seen.latest_us = origin.late_us;
}

/* ---- The runs -------------------------------------------------------------------------------- */

/* The other two boards are lost for good. */
static void rescue(uint8_t survivor)
{
    quoring_status_t status;
    quoring_rig_hang(rig, survivor, false);
    if (quoring_status(quoring_rig_node(rig, survivor), &status) != QUORING_OK || status.is_recovering) return;
    for (uint8_t id = 0; id < NODES; id++) {
        if (id != survivor) quoring_rig_replace(rig, id);
    }
    quoring_rig_run(rig, 2 * TIMEOUT_US, 0);
    board.tag = quoring_log_tag(quoring_rig_node(rig, survivor));
    quoring_rig_restart(continue_log);
    quoring_rig_run(rig, TIMEOUT_US, 0);
    seen.rescues++;
}

static const char *run_seed(uint64_t seed)
{
    const quoring_rig_config_t config = {.size = sizeof config, .seed = seed, .nodes = NODES, .erase_us = 5 * MS,
                                         .can = {.first_id = 0x680, .bit_rate = 500000, .keeps_order = true},
                                         .cycle_us = CYCLE_US, .boot = boot, .step = step, .hear = hear};
    quoring_rig_free(rig);
    rig = quoring_rig_new(&config);
    QUORING_RIG_VARIABLE(rig, board);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){NULL, MAX_AGE_MS * MS / 2, start_drive, step_drive, hear_in_drive});
    drive.obeyed_us = 0;
    quoring_rig_run(rig, 8 * TIMEOUT_US, 0);
    quoring_rig_run(rig, 24 * TIMEOUT_US, FAULTS);
    if (seed % 4 == 0) rescue((uint8_t)(seed % NODES));
    quoring_rig_run(rig, 8 * TIMEOUT_US, FAULTS);

    /* No person is needed after a rescue, or after a restart of the drive. */
    uint64_t calm_us = quoring_rig_time_us(rig);
    const char *failure = NULL;
    for (int timeouts = 0; timeouts < 20 && !failure && drive.obeyed_us <= calm_us; timeouts++) {
        failure = quoring_rig_run(rig, TIMEOUT_US, 0);
    }
    return failure ? failure : drive.obeyed_us > calm_us ? NULL : "the drive obeys nobody after the faults";
}

static void no_late_frame_is_obeyed(remedy_t chosen, const char *name, uint64_t runs)
{
    remedy = chosen;
    memset(&seen, 0, sizeof seen);
    for (uint64_t seed = 1; seed <= runs; seed++) {
        const char *failure = run_seed(seed);
        if (failure) fprintf(stderr, "%s, seed %llu: %s\n", name, (unsigned long long)seed, failure);
        CHECK(!failure);
    }
    printf("%s: %llu runs, %lu rescues, %lu frames obeyed, the latest %llu ms after its lease; %lu late ones refused\n", name,
           (unsigned long long)runs, seen.rescues, seen.obeyed, (unsigned long long)seen.latest_us / MS, seen.refused_late);
    CHECK(seen.rescues > 0 && (seen.refused_late > 0) == (remedy == GUARD));
}

static void without_a_remedy_late_frames_are_obeyed(uint64_t runs)
{
    unsigned failures = 0;
    remedy = NEITHER;
    for (uint64_t seed = 1; seed <= runs; seed++) {
        const char *failure = run_seed(seed);
        CHECK(!failure || strstr(failure, "obeys a late frame"));
        failures += failure != NULL;
    }
    printf("without a remedy: %u of %llu runs obey a late frame\n", failures, (unsigned long long)runs);
    CHECK(failures > 0);
}

int main(int count, char **words)
{
    uint64_t runs = count > 1 ? strtoull(words[1], NULL, 10) : getenv("QUORING_LONG") ? 10000 : 100;
    without_a_remedy_late_frames_are_obeyed(100);
    no_late_frame_is_obeyed(WITHDRAWAL, "withdrawal", runs);
    no_late_frame_is_obeyed(GUARD, "guard", runs);
    quoring_rig_free(rig);
    return 0;
}

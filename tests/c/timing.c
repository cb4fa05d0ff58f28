/* The simulator's background erases, write and cycle times, and foreign frames. */
#include "quoring_controller.h"
#include "rig.h"

#define CHECK(condition) ((condition) ? (void)0 : qrig_exit("tests/c/timing.c: " #condition))

enum { NODES = 3, SENSOR_ID = 0x180, PAGE = 2048, ERASE_US = 22 * MS, WORD_US = 82, TIMEOUT_US = 500 * MS };

static quoring_rig_t *rig;
static bool derives_timeouts;
static unsigned sent, received[NODES], erases;
static uint64_t total_wait_us, longest_wait_us;
static int (*erase_of_rig)(void *context, uint32_t offset);

static uint32_t state;
static quoring_input_t sensor;
static quoring_command_t command;

static size_t apply(void *context, const void *bytes, size_t size, uint8_t *response)
{
    (void)context, (void)bytes, (void)size, (void)response;
    state++;
    return 0;
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    (void)context, (void)id, (void)firmware;
    config->frame = 128;
    config->election_timeout_us = TIMEOUT_US;
    config->lease_drift_ppm = 200;
    config->app = (quoring_app_t){.apply = apply, .state = &state, .state_size = sizeof state};
    sensor = (quoring_input_t){.id = SENSOR_ID, .size = 8, .timeout_us = TIMEOUT_US};
    quoring_add_optional_input(&sensor);
    quoring_add_service(0x330, 0);
    quoring_omit_stop_command();
}

static int count_erase(void *context, uint32_t offset)
{
    int result = erase_of_rig(context, offset);
    erases += result == QUORING_OK;
    return result;
}

static void configured(void *context, uint8_t id, quoring_config_t *config)
{
    (void)context, (void)id;
    const quoring_flash_timing_t timing = {32 * WORD_US, ERASE_US, true};
    if (derives_timeouts) CHECK(quoring_derive_timeouts(config, &timing, 50, 0, NULL) == QUORING_OK);
    erase_of_rig = config->flash.erase;
    config->flash.erase = count_erase;
}

static void control(uint64_t now_us)
{
    received[qrig_entered()->id] += sensor.count;
    quoring_controller_drive_pin(UINT64_MAX);
    if (quoring_controller_drives() && now_us / MS % 50 < 10) quoring_controller_submit(&command, &now_us, sizeof now_us);
}

static void send(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    quoring_rig_send(&(quoring_can_frame_t){.id = SENSOR_ID, .size = 8}, 0);
}

static void hear(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    if (frame->id != SENSOR_ID) return;
    sent++;
    total_wait_us += quoring_rig_origin().waited_us;
    longest_wait_us = later(longest_wait_us, quoring_rig_origin().waited_us);
}

static void expect_no(const char *failure)
{
    if (failure) qrig_exit(failure);
}

static void run_for(uint64_t us) { expect_no(quoring_rig_run(rig, us, 0)); }

static void new_rig(quoring_rig_config_t config, uint32_t sensor_us)
{
    config.size = sizeof config;
    config.nodes = NODES;
    config.can = (quoring_can_t){.first_id = 0x680, .bit_rate = 500000, .keeps_order = true};
    config.erase_us = ERASE_US;
    config.boot = boot;
    config.configured = configured;
    quoring_rig_free(rig);
    rig = quoring_rig_new_controllers(&config, control);
    QUORING_RIG_VARIABLE(rig, state);
    QUORING_RIG_VARIABLE(rig, sensor);
    QUORING_RIG_VARIABLE(rig, command);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = sensor_us, .step = send});
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.hear = hear});
    total_wait_us = longest_wait_us = sent = 0;
}

/* The service waits in a loop for the erase of its page. */
static void commission(void)
{
    run_for(12 * SECOND);
    expect_no(quoring_rig_hold(rig, 0, QUORING_BEGIN));
    run_for(8 * SECOND);
    CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
}

/* ---- The flash ------------------------------------------------------------------------------- */

/* A blank board leaves its flash alone, so the test can use it. Its first word is written. */
static const quoring_flash_t *erasing_flash(void)
{
    new_rig((quoring_rig_config_t){.erases_in_background = true}, SECOND);
    run_for(MS);
    const quoring_flash_t *flash = &rig->boards[0].config.flash;
    CHECK(flash->write(flash->context, 0, "\0\0\0\0\0\0\0", 8) == QUORING_OK);
    CHECK(flash->erase(flash->context, 0) == QUORING_BUSY);
    return flash;
}

static uint64_t first_word(const quoring_flash_t *flash)
{
    uint64_t word;
    CHECK(flash->read(flash->context, 0, &word, sizeof word) == QUORING_OK);
    return word;
}

static void an_erase_is_busy_for_its_time(void)
{
    const quoring_flash_t *flash = erasing_flash();
    run_for(ERASE_US - MS);
    CHECK(flash->erase(flash->context, 0) == QUORING_BUSY);
    run_for(2 * MS);
    CHECK(flash->erase(flash->context, 0) == QUORING_OK);
    CHECK(first_word(flash) == UINT64_MAX);
}

static void a_loop_that_waits_for_an_erase_takes_its_time(void)
{
    const quoring_flash_t *flash = erasing_flash();
    while (flash->erase(flash->context, 0) == QUORING_BUSY) {}
    CHECK((qrig_board_time(&rig->boards[0]) - rig->now) / MS == ERASE_US / MS);
}

static void an_access_during_an_erase_fails_the_run(void)
{
    for (int kind = 0; kind < 3; kind++) {
        const quoring_flash_t *flash = erasing_flash();
        uint64_t word = 0;
        if (kind == 0) CHECK(flash->read(flash->context, PAGE, &word, sizeof word) == QUORING_E_FLASH);
        if (kind == 1) CHECK(flash->write(flash->context, PAGE, &word, sizeof word) == QUORING_E_FLASH);
        if (kind == 2) CHECK(flash->erase(flash->context, PAGE) == QUORING_E_FLASH);
        const char *failure = quoring_rig_run(rig, SECOND, 0);
        CHECK(failure && strstr(failure, "an access during an erase"));
    }
}

static void a_power_loss_tears_only_an_erase_that_still_runs(void)
{
    const quoring_flash_t *flash = erasing_flash();
    run_for(ERASE_US / 2);
    quoring_rig_power(rig, 0, false, QUORING_OLD_FIRMWARE);
    CHECK(first_word(flash) != 0 && first_word(flash) != UINT64_MAX);

    flash = erasing_flash();
    run_for(2 * ERASE_US);
    quoring_rig_power(rig, 0, false, QUORING_OLD_FIRMWARE);
    CHECK(first_word(flash) == UINT64_MAX);
}

static void writes_and_cycles_take_their_time(void)
{
    new_rig((quoring_rig_config_t){.word_write_us = WORD_US, .processor_us = 100}, SECOND);
    run_for(50); /* within the first cycle */
    board_t *board = &rig->boards[0];
    uint64_t before = qrig_board_time(board);
    CHECK(before >= 100 && before <= 101);
    CHECK(board->config.flash.write(board, 0, (uint8_t[24]){0}, 24) == QUORING_OK);
    CHECK(qrig_board_time(board) == before + 3 * WORD_US);
}

/* Returns the most frames of the sensor that a board has missed while pages were erased. */
static unsigned missed_frames(bool erases_in_background)
{
    new_rig((quoring_rig_config_t){.erases_in_background = erases_in_background, .word_write_us = WORD_US, .processor_us = 100}, 5 * MS);
    commission();
    erases = sent = 0;
    memset(received, 0, sizeof received);
    run_for(10 * SECOND);
    CHECK(erases >= 3 * NODES);
    return sent - (unsigned)earlier(sent, earlier(received[0], earlier(received[1], received[2])));
}

/* The last frame may still wait for its cycle. */
static void only_a_blocking_erase_costs_frames(void)
{
    CHECK(missed_frames(true) <= 1);
    CHECK(missed_frames(false) >= 3 * ERASE_US / (5 * MS));
}

/* ---- The bus --------------------------------------------------------------------------------- */

/* The sensor sends whenever it can, and so gets what the foreign frames leave. */
static void foreign_frames_take_their_share(void)
{
    for (uint8_t load = 0; load <= 90; load += 45) {
        new_rig((quoring_rig_config_t){.foreign_load = load}, 100);
        run_for(2 * SECOND);
        uint64_t percent = 100 * sent * qrig_frame_us(&rig->config.can, 0, 8) / (2 * SECOND);
        CHECK(percent + load >= 98 && percent + load <= 101);
    }
    new_rig((quoring_rig_config_t){.foreign_load = 91}, SECOND);
    CHECK(strstr(quoring_rig_run(rig, 0, 0), "`foreign_load`"));
}

/* On a regular grid, a frame would wait for one foreign frame at most. */
static void foreign_frames_come_in_bursts(void)
{
    new_rig((quoring_rig_config_t){.foreign_load = 50}, 5 * MS);
    run_for(5 * SECOND);
    uint64_t frame_us = qrig_frame_us(&rig->config.can, 0, 8);
    CHECK(longest_wait_us > 5 * frame_us && total_wait_us / sent < 2 * frame_us);
}

/* ---- All of it together ---------------------------------------------------------------------- */

static void a_shorter_configuration_is_refused(void)
{
    quoring_rig_config_t config = {.size = offsetof(quoring_rig_config_t, configured), .nodes = 3, .boot = boot};
    quoring_rig_free(rig);
    rig = quoring_rig_new(&config);
    const char *failure = quoring_rig_run(rig, SECOND, 0);
    CHECK(failure && strstr(failure, "`size`"));
}

static void controllers_with_derived_timeouts_survive_all_faults(uint64_t seeds)
{
    derives_timeouts = true;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        new_rig((quoring_rig_config_t){.seed = seed, .erases_in_background = true, .word_write_us = WORD_US,
                                       .processor_us = 100, .foreign_load = 40}, 20 * MS);
        commission();
        CHECK(qrig_timeout(rig) < TIMEOUT_US);
        expect_no(quoring_rig_run(rig, 15 * SECOND, QUORING_FAULT_FIELD));
        run_for(5 * SECOND);
        CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
    }
}

int main(void)
{
    an_erase_is_busy_for_its_time();
    a_loop_that_waits_for_an_erase_takes_its_time();
    an_access_during_an_erase_fails_the_run();
    a_power_loss_tears_only_an_erase_that_still_runs();
    writes_and_cycles_take_their_time();
    only_a_blocking_erase_costs_frames();
    foreign_frames_take_their_share();
    foreign_frames_come_in_bursts();
    a_shorter_configuration_is_refused();
    controllers_with_derived_timeouts_survive_all_faults(getenv("QUORING_LONG") ? 30 : 1);
    quoring_rig_free(rig);
    return 0;
}

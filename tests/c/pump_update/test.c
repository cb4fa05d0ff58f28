/* A pump of 0.1.3, with the library of that release, is updated board by board to the pump of 0.1.4
 * on today's controller, whose machine this is. The argument is the folder of the libraries, as for
 * the availability test. */
#include <stdlib.h>
#include <string.h>

#include "../availability/libraries.h"
#include "machine.h"
#include "old.h"

#define CHECK(condition) check(__LINE__, (condition) ? NULL : #condition)
#define RUN(seconds) check(__LINE__, quoring_rig_run(rig, (uint64_t)(seconds) * SECOND, 0))

enum { OLD = QUORING_OLD_FIRMWARE, NEW = QUORING_NEW_FIRMWARE };
enum { SERIAL = 4711, SERIAL_ID = 0x32F, CLUSTER_ID = 0x320 };

static quoring_rig_t *rig;
static uint32_t announced[NODES];
static quoring_rig_config_t of_example;

static void check(int line, const char *failure)
{
    if (!failure) return;
    fprintf(stderr, "%s:%d: %s\n", __FILE__, line, failure);
    exit(1);
}

static void boot(void *context, uint8_t id, uint8_t firmware, quoring_config_t *config)
{
    use_library(id, firmware == OLD ? RELEASE_0_1_3 : TESTED);
    if (firmware == OLD) old_boot(config);
    else of_example.boot(context, id, firmware, config);
}

/* The linker puts this between machine_new() and the simulator. */
quoring_rig_t *__real_quoring_rig_new_controllers(const quoring_rig_config_t *config, quoring_control_t *control);
quoring_rig_t *__wrap_quoring_rig_new_controllers(const quoring_rig_config_t *config, quoring_control_t *control)
{
    quoring_rig_config_t both = of_example = *config;
    both.boot = boot;
    both.is_ready = old_is_ready;
    both.started = old_started;
    both.hear = old_hear;
    both.step = old_step;
    return __real_quoring_rig_new_controllers(&both, control);
}

/* The panel of an old machine also sends this. */
static void send_serial(void *context, uint64_t now_us)
{
    (void)context, (void)now_us;
    quoring_rig_send(&(quoring_can_frame_t){SERIAL_ID, 4, {SERIAL % 256, SERIAL / 256}}, 0);
}

static void hear_announcement(void *context, const quoring_can_frame_t *frame, uint8_t flags, uint64_t now_us)
{
    (void)context, (void)flags, (void)now_us;
    if (frame->id - CLUSTER_ID < NODES) memcpy(&announced[frame->id - CLUSTER_ID], frame->data, 4);
}

static void press(uint8_t key)
{
    panel_press(&machine.panel, key);
    RUN(1);
}

static void commission_old_machine(uint64_t seed)
{
    quoring_rig_free(rig);
    rig = machine_new(seed);
    name_old_variables(rig);
    quoring_rig_add_device(rig, &(quoring_rig_device_t){.cycle_us = SECOND, .step = send_serial, .hear = hear_announcement});
    RUN(8);
    check(__LINE__, quoring_rig_hold(rig, 0, QUORING_BEGIN));
    RUN(8);
    press(START);
    CHECK(machine.running == 1);
}

/* Checks that all boards count, with the first id, and that one more press changes the pump. */
static void check_machine(void)
{
    memset(announced, 0, sizeof announced);
    RUN(10);
    quoring_status_t status = {0};
    CHECK(quoring_rig_driver(rig) != QUORING_NO_NODE);
    quoring_status(quoring_rig_node(rig, quoring_rig_driver(rig)), &status);
    CHECK(status.voters == 7 && status.tolerates_failure);
    for (uint8_t id = 0; id < NODES; id++) CHECK(announced[id] == SERIAL);
    CHECK(machine.running == (machine.confirmed % 2 ? 1 : 2));
    press(SWAP);
    CHECK(!machine.panel.key && machine.running == (machine.confirmed % 2 ? 1 : 2));
}

static void put_in_blank(uint8_t id, uint8_t firmware)
{
    quoring_rig_replace(rig, id);
    quoring_rig_power(rig, id, true, firmware);
}

/* Each board is alone at its first start with the new firmware, so the id is that in its flash. */
static void the_boards_are_updated_in_turn(uint8_t first)
{
    commission_old_machine(first);
    for (uint8_t turn = 0; turn < NODES; turn++) {
        uint8_t id = (first + turn) % NODES;
        quoring_rig_plug(rig, id, false);
        quoring_rig_power(rig, id, true, NEW);
        RUN(1);
        CHECK(quoring_rig_node(rig, id));
        quoring_rig_plug(rig, id, true);
        check_machine();
    }
    CHECK(machine.starts == 1);
    quoring_rig_node(rig, first);
    CHECK(pump.state.presses == 1 + NODES);
    check(__LINE__, quoring_rig_finish(rig));
}

static void blank_spares_join_boards_with_the_other_firmware(void)
{
    commission_old_machine(3);
    put_in_blank(0, NEW);
    check_machine();
    for (uint8_t id = 1; id < NODES; id++) {
        quoring_rig_power(rig, id, true, NEW);
        check_machine();
    }
    /* Without the serial number, the old spare must take the id from the announcements. */
    quoring_rig_power(rig, PANEL + 1, false, OLD);
    put_in_blank(2, OLD);
    RUN(5);
    quoring_rig_power(rig, PANEL + 1, true, OLD);
    check_machine();
    check(__LINE__, quoring_rig_finish(rig));
}

/* An old spare announces nothing, but its node tells the survivor that it has no log. */
static void a_rescue_works_with_spares_of_either_firmware(uint8_t last, uint8_t spares)
{
    commission_old_machine(4);
    quoring_rig_power(rig, 2, true, last);
    check_machine();
    for (uint8_t id = 0; id < 2; id++) put_in_blank(id, spares);
    RUN(20);
    check(__LINE__, quoring_rig_hold(rig, 2, QUORING_BEGIN));
    RUN(10);
    check_machine();
}

int main(int count, char **words)
{
    CHECK(count == 2);
    find_libraries_in(words[1]);
    for (uint8_t first = 0; first < NODES; first++) the_boards_are_updated_in_turn(first);
    blank_spares_join_boards_with_the_other_firmware();
    a_rescue_works_with_spares_of_either_firmware(NEW, NEW);
    a_rescue_works_with_spares_of_either_firmware(NEW, OLD);
    a_rescue_works_with_spares_of_either_firmware(OLD, NEW);
    quoring_rig_free(rig);
    return 0;
}

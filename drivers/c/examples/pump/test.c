/* Tests the pump in its machine: `pump_test [SEEDS [POWER_CUTS]]`. */
#include <stdio.h>
#include <stdlib.h>

#include "machine.h"

static quoring_rig_t *rig;

static void check(const char *failure)
{
    if (!failure) return;
    fprintf(stderr, "failed: %s\n", failure);
    exit(1);
}

static void expect(bool holds, const char *rule)
{
    check(holds ? NULL : rule);
    puts(rule);
}

static void run(uint64_t us) { check(quoring_rig_run(rig, us, 0)); }

static void touch(uint8_t key)
{
    machine.key = key;
    machine.is_key_new = true;
}

static void press(uint8_t key)
{
    touch(key);
    run(SECOND);
}

static void hold(uint8_t id, uint8_t button)
{
    check(quoring_rig_hold(rig, id, button));
    run(8 * SECOND);
}

static quoring_status_t status_of(uint8_t id)
{
    quoring_status_t status = {.leader = QUORING_NO_NODE};
    quoring_status(quoring_rig_node(rig, id), &status);
    return status;
}

static uint32_t presses_on(uint8_t id)
{
    quoring_rig_node(rig, id);
    return pump.state.presses;
}

static bool is_whole(void)
{
    uint8_t leader = status_of(0).leader;
    return leader != QUORING_NO_NODE && status_of(leader).voters == 7 && status_of(leader).tolerates_failure;
}

static void power(uint8_t id, bool is_on) { quoring_rig_power(rig, id, is_on, QUORING_OLD_FIRMWARE); }

/* Makes a machine whose duty pump runs. */
static void commission(uint64_t seed)
{
    quoring_rig_free(rig);
    rig = machine_new(seed);
    run(8 * SECOND);
    check(status_of(0).leader == QUORING_NO_NODE ? NULL : "a new machine waits for a person");
    hold(0, QUORING_BEGIN);
    press(START);
    check(machine.running == 1 ? NULL : "BEGIN on board 0 and START start the duty pump");
}

static void test_the_pumps(void)
{
    commission(1);
    machine.level = HIGH_LEVEL;
    run(SECOND);
    expect(machine.running == 0, "the pump stops when the tank is full");
    machine.level = LOW_LEVEL;
    press(SWAP);
    expect(machine.running == 2, "SWAP makes the other pump the duty pump");
    machine.pump_faults = 2;
    run(SECOND);
    expect(machine.running == 1, "the standby pump runs while the duty pump has a fault");

    unsigned starts = machine.starts;
    uint8_t first = quoring_rig_driver(rig);
    quoring_rig_hang(rig, first, true);
    run(5 * SECOND);
    expect(machine.running && machine.starts == starts, "the pump runs on when the active node hangs");
    power(first, true);
    run(5 * SECOND);

    first = quoring_rig_driver(rig);
    quoring_rig_plug(rig, first, false);
    run(5 * SECOND);
    press(STOP);
    quoring_rig_plug(rig, first, true);
    run(5 * SECOND);
    expect(!machine.running && machine.starts == starts, "a board with a loose plug does not start the stopped pump");
}

/* Restarts the followers, and then the active node. */
static void restart_all_in_turn(void)
{
    uint8_t holder = quoring_rig_driver(rig);
    for (uint8_t turn = 1; turn <= NODES; turn++) {
        power((holder + turn) % NODES, true);
        run(5 * SECOND);
    }
}

static void test_the_levels(void)
{
    commission(6);
    machine.level = (LOW_LEVEL + HIGH_LEVEL) / 2;
    restart_all_in_turn();
    expect(machine.running && machine.starts == 1, "boards that have not seen the low level go on filling");

    uint8_t holder = quoring_rig_driver(rig), absent = (holder + 1) % NODES;
    quoring_rig_plug(rig, absent, false);
    machine.level = HIGH_LEVEL;
    run(SECOND);
    machine.level--;
    run(SECOND);
    quoring_rig_plug(rig, absent, true);
    quoring_prefer_leader(quoring_rig_node(rig, holder), absent);
    run(10 * SECOND);
    expect(status_of(absent).leader == absent && machine.starts == 1, "a board that has missed the high level starts no pump");
}

static void test_the_panel(void)
{
    commission(2);
    power(SENSOR, false);
    run(DRIVE_TIMEOUT_US + 2 * SECOND);
    expect(!machine.running && !machine.status[STATUS_IS_DRIVEN], "without the sensor, no board drives");
    press(STOP);
    expect(!machine.status[STATUS_IS_ON], "the panel still works then");
    power(SENSOR, true);

    quoring_rig_plug(rig, PANEL, false);
    press(START);
    quoring_rig_plug(rig, PANEL, true);
    run(4 * SECOND);
    expect(!machine.running, "a START that has waited behind a loose plug does not count");

    press(START);
    quoring_rig_plug(rig, PANEL, false);
    press(STOP);
    run(60 * SECOND);
    check(machine.running ? NULL : "the pump runs without the panel");
    quoring_rig_plug(rig, PANEL, true);
    run(2 * SECOND);
    expect(!machine.running, "a STOP counts however late it comes");

    uint32_t presses = presses_on(0);
    uint8_t holder = quoring_rig_holder(rig);
    power(holder, false);
    press(START);
    run(3 * SECOND);
    expect(machine.running && presses_on((holder + 1) % NODES) == presses + 1, "a press during a failover counts once");
}

/* Returns this board of another machine. */
static quoring_rig_spare_t *used_spare(uint8_t id)
{
    commission(99);
    return quoring_rig_take_out(rig, id);
}

static void test_the_spares(void)
{
    quoring_rig_spare_t *used = used_spare(2);
    commission(3);
    hold(1, QUORING_ERASE);
    hold(1, QUORING_BEGIN);
    expect(machine.power_ons == NODES, "the buttons do nothing on a board that works");

    quoring_rig_replace(rig, 2);
    run(15 * SECOND);
    expect(is_whole(), "a blank spare learns the id of its machine");

    quoring_rig_put_in(rig, 2, used);
    run(15 * SECOND);
    check(is_whole() ? "a spare from another machine does not count" : NULL);
    hold(2, QUORING_ERASE);
    check(is_whole() ? "ERASE does nothing on a board that hears others" : NULL);
    quoring_rig_plug(rig, 2, false);
    hold(2, QUORING_ERASE);
    quoring_rig_plug(rig, 2, true);
    run(15 * SECOND);
    expect(is_whole(), "a spare from another machine joins after ERASE");
}

static void test_the_rescue(void)
{
    commission(4);
    press(SWAP);
    quoring_rig_plug(rig, 2, false);
    run(15 * SECOND);
    hold(2, QUORING_BEGIN);
    expect(status_of(2).voters == 7, "BEGIN on an unplugged board makes no second cluster");
    quoring_rig_plug(rig, 2, true);
    run(5 * SECOND);

    quoring_rig_replace(rig, 0);
    quoring_rig_replace(rig, 1);
    run(15 * SECOND);
    hold(0, QUORING_BEGIN);
    expect(!machine.running && status_of(0).leader == QUORING_NO_NODE, "two spares do not begin anew beside a log");

    quoring_rig_buttons(rig, 2, QUORING_BEGIN);
    power(2, true);
    run(20 * SECOND);
    expect(!machine.running, "a button that sticks rescues nothing");
    quoring_rig_buttons(rig, 2, 0);
    run(SECOND);
    hold(2, QUORING_BEGIN);
    run(20 * SECOND);
    expect(!machine.running && is_whole(), "BEGIN on the last board rescues the machine, and the spares join");
    press(START);
    expect(machine.running == 2, "after a rescue, the pump waits for START");
    check(quoring_rig_finish(rig));
}

static void test_two_ids(void)
{
    quoring_rig_spare_t *used = used_spare(1);
    commission(7);
    quoring_rig_spare_t *own = quoring_rig_take_out(rig, 1);
    quoring_rig_put_in(rig, 1, used);
    quoring_rig_replace(rig, 0);
    run(15 * SECOND);
    check(quoring_rig_node(rig, 0) ? "a blank spare waits while the others disagree" : NULL);
    quoring_rig_put_in(rig, 1, own);
    run(15 * SECOND);
    expect(is_whole(), "a blank spare takes no id until the others agree on it");
}

#ifdef PUMP_TWO_LINKS
static void test_two_links(void)
{
    commission(8);
    uint8_t holder = quoring_rig_driver(rig);
    quoring_rig_link(rig, QUORING_SECOND_LINK, QUORING_NO_NODE, QUORING_LINK_SHORTED);
    run(5 * SECOND);
    expect(quoring_rig_driver(rig) == holder, "the holder stays when the second bus fails");
    quoring_rig_link(rig, QUORING_SECOND_LINK, QUORING_NO_NODE, QUORING_LINK_WORKS);
    run(5 * SECOND);

    quoring_rig_link(rig, QUORING_FIRST_LINK, holder, QUORING_LINK_CUT);
    run(2 * DRIVE_TIMEOUT_US);
    expect(machine.running && machine.starts == 1, "a holder that is cut off from the drive gives the output up in time");
    quoring_rig_link(rig, QUORING_FIRST_LINK, holder, QUORING_LINK_WORKS);
    run(5 * SECOND);

    quoring_rig_transceiver(rig, quoring_rig_driver(rig), 100);
    run(2 * DRIVE_TIMEOUT_US);
    expect(machine.running && machine.starts == 1, "so does a holder that hears the drive, but cannot send to it");
}
#endif

/* The operator presses SWAP four times a second. Returns the highest count of them on any board. */
static uint32_t operate(uint64_t us, uint32_t faults)
{
    uint32_t most = 0;
    for (uint64_t end = quoring_rig_time_us(rig) + us; quoring_rig_time_us(rig) < end;) {
        touch(SWAP);
        check(quoring_rig_run(rig, SECOND / 4, faults));
        for (uint8_t id = 0; id < NODES; id++) most = presses_on(id) > most + machine.stops ? presses_on(id) - machine.stops : most;
    }
    return most;
}

/* If a press is lost, the controller stops the pump. */
static void start_after_a_stop(void)
{
    if (machine.stops == 0) return;
    check(machine.running ? "the pump stays off after a stop" : NULL);
    press(START);
}

static void test_power_cuts(unsigned cuts)
{
    commission(5);
    uint32_t shown = 0;
    while (machine.power_ons < NODES + cuts) {
        uint32_t most = operate(SECOND, QUORING_FAULT_POWER);
        shown = most > shown ? most : shown;
    }
    check(quoring_rig_finish(rig));
    uint32_t presses = presses_on(0) - machine.stops;
    check(shown > cuts / 2 ? NULL : "presses count between the power cuts, if there are ten or more");
    check(presses >= shown && presses <= machine.sent_keys ? NULL : "no press is undone, and none counts twice");
    start_after_a_stop();
    check(machine.running == (presses % 2 ? 1 : 2) ? NULL : "each SWAP changes the duty pump");
    printf("%u of %u presses have counted, through %u power cuts and %u stops\n", (unsigned)presses, machine.sent_keys,
           machine.power_ons - 2 * NODES, machine.stops);
}

static void test_with_faults(uint64_t seed)
{
    commission(seed);
    operate(60 * SECOND, QUORING_FAULT_MACHINE);
    check(quoring_rig_finish(rig));
    start_after_a_stop();
    check(machine.running ? NULL : "a pump runs again after the faults");
}

int main(int count, char **words)
{
    int seeds = count > 1 ? atoi(words[1]) : 10;
    int cuts = count > 2 ? atoi(words[2]) : 100;
    test_the_pumps();
    test_the_levels();
    test_the_panel();
    test_the_spares();
    test_the_rescue();
    test_two_ids();
#ifdef PUMP_TWO_LINKS
    test_two_links();
#endif
    test_power_cuts((unsigned)cuts + NODES);
    for (int seed = 1; seed <= seeds; seed++) test_with_faults((uint64_t)seed);
    quoring_rig_free(rig);
    printf("the drive has got no frame without a lease, in %d runs with faults\n", seeds);
    return 0;
}

/* The rules that hold at every moment of a run. */
#include "products.h"

enum { TICK_US = 5 * MS };
/* The guide's limit for a board that waits for other boards. */
enum { LONG_WAIT_US = 10 * SECOND };

struct rules rules;

void expect(bool condition, const char *failure)
{
    if (!condition) qrig_fail(rig, "%s", failure);
}

/* Returns whether a board's GPIO is on. It stays as it is if `control` is called no more. */
static bool follow_views(void)
{
    bool heats = false;
    EACH_ID(id) {
        const board_t *board = &rig->boards[id];
        view_t *view = &plant.views[id];
        if (!board->is_on || !board->node) view->heats = false;
        expect(!view->heats || rig->now - view->called_us < SECOND, "a board has left its load on.");
        heats |= view->heats;
        if (!runs_node(board) || board->status.is_restoring) continue;
        view->applied = board->status.applied;
        if (view->applied <= plant.newest.applied) continue;
        expect(view->pump.notes >= plant.newest.pump.notes, "the machine has lost its data.");
        plant.newest = *view;
    }
    return heats;
}

/* An output is on only while it can be stopped. A board takes up to three election timeouts to
 * notice that it has lost one of two buses. */
static void check_stop(bool heats)
{
    uint64_t end_us = later(rules.wished_us, rules.disturbed_us) + product.longest_gap_us + 5 * product.timeout_us + SENSOR_TIMEOUT_US;
    if (rules.has_mixed_firmware) end_us += LONG_WAIT_US;
    if (plant.wish || rig->now < end_us || rules.may_miss_stop) return;
    expect(!heats && plant.run_frame_us + TICK_US < rig->now && quoring_rig_driver(rig) == QUORING_NO_NODE, "the output is on after STOP.");
}

/* Once a STOP has settled, nothing but the operator switches the pump on. A board may act on its
 * input until that times out, and its command expires a little later. */
static void check_starts(void)
{
    if (rules.has_settled) {
        expect(plant.newest.pump.starts == rules.final_starts, "the pump was started without a command.");
        return;
    }
    uint8_t active = quoring_rig_holder(rig);
    if (plant.wish || active == QUORING_NO_NODE || rig->now < rules.wished_us + 2 * (SENSOR_TIMEOUT_US + product.timeout_us)) return;
    rules.has_settled = !plant.views[active].pump.is_on && plant.views[active].applied == rig->boards[active].status.last;
    rules.final_starts = plant.newest.pump.starts;
}

/* `control` sees every drop of its pin, so it can keep a minimum off time. */
static void check_rests(void)
{
    uint8_t active = quoring_rig_driver(rig);
    if (active == rules.active) return;
    if (rules.active != QUORING_NO_NODE) rules.gap_start_us = rules.off_us[rules.active] = rig->now;
    rules.active = active;
    if (active == QUORING_NO_NODE) return;
    expect(rig->now - rules.off_us[active] + 2 * TICK_US >= product.rest_us, "a pin has not kept its minimum off time.");
    rules.longest_gap_us = later(rules.longest_gap_us, rig->now - rules.gap_start_us);
}

void run_for(uint64_t us)
{
    for (uint64_t end_us = rig->now + us; rig->now < end_us && !quoring_rig_run(rig, earlier(end_us - rig->now, TICK_US), 0);) {
        check_stop(follow_views());
        check_starts();
        check_rests();
    }
}

/* The measurements. Each has a machine of its own. */
#include "failover.h"

/* The times of a switchover have this resolution. */
enum { LOOK_US = 20 };

enum { LONGEST_SWITCHOVER_US = 20 * SECOND, IDLE_US = 20 * SECOND, TRACED_US = 50 * MS };

/* With the default command rate, the log fills within this time. */
enum { SNAPSHOT_WITHIN_US = 120 * SECOND, USUAL_COMMANDS = 10 };

static const char *const STEP_NAMES[STEPS] = {"pin off", "pre-vote", "vote", "leader", "commit", "pin on", "output frame"};

/* The time of each step; 0 until it has happened. */
typedef struct {
    uint64_t begin, at[STEPS];
    bool is_given_up; /* the old board has taken the output back */
} timeline_t;

static board_t *active_board(void)
{
    uint8_t id = quoring_rig_driver(machine.rig);
    return id == QUORING_NO_NODE ? NULL : &machine.rig->boards[id];
}

static void require_flash_work(void)
{
    if (machine.rig->now < SNAPSHOT_WITHIN_US || options.commands < USUAL_COMMANDS) return;
    require(machine.erases >= BOARDS, "the boards have not erased their flash");
    EACH_BOARD(board, machine.rig) require(!board->is_on || board->status.snapshot > 0, "a board has no snapshot");
}

/* ---- One switchover -------------------------------------------------------------------------- */

static void note(timeline_t *line, int step, uint64_t time)
{
    if (line->at[step]) return;
    /* One cycle can pass several steps. */
    if (step > PIN_OFF) note(line, step - 1, time);
    line->at[step] = later(time, step > PIN_OFF ? line->at[step - 1] : 0);
    if (machine.is_tracing) printf("(%017.6f) STEP: %s\n", (double)line->at[step] / SECOND, STEP_NAMES[step]);
}

/* A step of a node counts from the end of its cycle, so it includes the writes of that cycle. */
static void note_roles(timeline_t *line, uint32_t old_term, uint64_t *first_entry)
{
    EACH_BOARD(board, machine.rig) {
        const quoring_status_t *status = &board->status;
        uint64_t time = qrig_board_time(board);
        if (status->role == QUORING_PRE_CANDIDATE) note(line, PRE_VOTE, time);
        if (status->role == QUORING_CANDIDATE) note(line, VOTE, time);
        if (status->role != QUORING_LEADER || status->term <= old_term) continue;
        if (!line->at[LEADER]) *first_entry = later(status->last, status->committed + 1);
        note(line, LEADER, time);
        if (status->committed >= *first_entry) note(line, COMMIT, time);
    }
}

static timeline_t follow_switchover(const board_t *old, uint32_t old_term)
{
    quoring_rig_t *rig = machine.rig;
    timeline_t line = {.begin = rig->now};
    uint64_t first_entry = 0;
    for (; !line.at[FRAME]; pass_time(LOOK_US)) {
        const board_t *active = active_board();
        require(rig->now - line.begin < LONGEST_SWITCHOVER_US, "no other board takes over");
        if (active != old) note(&line, PIN_OFF, rig->now);
        if (!line.at[PIN_OFF] && rig->now - line.begin > 2 * qrig_timeout(rig)) {
            /* The handover was refused, because the standbys were saving a snapshot. */
            request_handover(old->id);
            line.begin = rig->now;
        }
        if (line.at[PIN_OFF]) note_roles(&line, old_term, &first_entry);
        if (!active || !line.at[PIN_OFF]) continue;
        note(&line, PIN_ON, rig->now);
        line.is_given_up = active == old;
        if (machine.last_sender == active->id && machine.last_frame_us > line.at[PIN_OFF]) note(&line, FRAME, machine.last_frame_us);
    }
    return line;
}

static void trace(bool is_on)
{
    machine.is_tracing = is_on;
    machine.rig->trace = is_on ? stdout : NULL;
    quoring_rig_log_bus(machine.rig, machine.rig->trace);
}

static timeline_t switch_over(bool is_planned, unsigned run)
{
    quoring_rig_t *rig = machine.rig;
    pass_time(options.rest * qrig_timeout(rig) + qrig_random(rig, SECOND));
    trace(run == options.trace);
    pass_time(TRACED_US);
    const board_t *old = active_board();
    require(old != NULL, "no board is active before a switchover");
    uint32_t old_term = old->status.term;
    qrig_trace(rig, is_planned ? "board %u is asked for a handover" : "board %u loses power", old->id);
    if (is_planned) request_handover(old->id);
    else quoring_rig_power(rig, old->id, false, QUORING_OLD_FIRMWARE);
    timeline_t line = follow_switchover(old, old_term);
    trace(false);
    if (!is_planned) quoring_rig_power(rig, old->id, true, QUORING_OLD_FIRMWARE);
    return line;
}

/* ---- Many switchovers ------------------------------------------------------------------------ */

static int compare(const void *one, const void *other)
{
    return (*(const uint64_t *)one > *(const uint64_t *)other) - (*(const uint64_t *)one < *(const uint64_t *)other);
}

/* A step before PIN_OFF is the beginning. */
static spread_t spread_between(const timeline_t *lines, unsigned runs, int from, int to)
{
    uint64_t *times = qrig_resize(NULL, runs * sizeof *times);
    for (unsigned run = 0; run < runs; run++) times[run] = lines[run].at[to] - (from < PIN_OFF ? lines[run].begin : lines[run].at[from]);
    qsort(times, runs, sizeof *times, compare);
    spread_t spread = {(double)times[runs / 2] / MS, (double)times[runs - 1] / MS};
    free(times);
    return spread;
}

static void list_run(const char *kind, unsigned run, const timeline_t *line)
{
    printf("%s %u: gap %.2f ms;", kind, run, (double)(line->at[PIN_ON] - line->at[PIN_OFF]) / MS);
    for (int step = 0; step < STEPS; step++) printf(" %s %.2f", STEP_NAMES[step], (double)(line->at[step] - line->begin) / MS);
    putchar('\n');
}

static switchover_t measure_switchovers(bool is_planned, unsigned runs)
{
    switchover_t result = {0};
    if (runs == 0) return result;
    timeline_t *lines = qrig_resize(NULL, runs * sizeof *lines);
    start_machine();
    for (unsigned run = 0; run < runs; run++) {
        lines[run] = switch_over(is_planned, run + 1);
        result.given_up += lines[run].is_given_up;
        if (options.trace) list_run(is_planned ? "handover" : "failover", run + 1, &lines[run]);
    }
    pass_time(SECOND);
    require_flash_work();
    for (int step = 0; step < STEPS; step++) result.phases[step] = spread_between(lines, runs, step - 1, step);
    result.gap = spread_between(lines, runs, PIN_OFF, PIN_ON);
    result.frame_gap = spread_between(lines, runs, PIN_OFF, FRAME);
    free(lines);
    return result;
}

switchover_t measure_failovers(void) { return measure_switchovers(false, options.runs); }
switchover_t measure_handovers(void) { return measure_switchovers(true, options.handovers); }

/* ---- Without faults -------------------------------------------------------------------------- */

unsigned count_needless_gaps(void)
{
    start_machine();
    quoring_rig_t *rig = machine.rig;
    uint64_t end = rig->now + (uint64_t)options.seconds * SECOND;
    unsigned gaps = 0;
    for (const board_t *active = active_board(); rig->now < end;) {
        /* The pin stays on until its timer ends, unless a cycle ends it earlier. */
        uint64_t pin_end = active ? qrig_time_at(active, active->drive_end_clock) : 0;
        pass_time(earlier(pin_end > rig->now ? pin_end - rig->now : LOOK_US, MS));
        bool has_gap = active && active != active_board();
        if (has_gap && options.trace) printf("(%017.6f) the pin of board %u goes off\n", (double)rig->now / SECOND, active->id);
        gaps += has_gap;
        active = active_board();
    }
    require_flash_work();
    return gaps + machine.late_frames + (rig->now - machine.last_frame_us > 2 * OUTPUT_PERIOD_US);
}

double measure_idle_load(void)
{
    start_machine();
    machine.has_commands = false;
    pass_time(SECOND);
    FILE *log = tmpfile();
    require(log != NULL, "there is no temporary file for the log of the bus");
    quoring_rig_log_bus(machine.rig, log);
    pass_time(IDLE_US);
    quoring_rig_log_bus(machine.rig, NULL);
    rewind(log);
    uint64_t busy_us = 0;
    unsigned id;
    for (char data[160]; fscanf(log, "%*s %*s %x%159s", &id, data) == 2;) {
        bool is_fd = data[1] == '#';
        size_t size = (strlen(data) - strlen(is_fd ? "##1" : "#")) / 2;
        if (id != SENSOR_ID && id != ACTUATOR_ID) busy_us += qrig_frame_us(&machine.rig->config.can, is_fd ? QUORING_CAN_FD : 0, size);
    }
    fclose(log);
    require(busy_us > 0, "the log of the bus is empty");
    return 100.0 * (double)busy_us / IDLE_US;
}

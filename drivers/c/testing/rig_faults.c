/* Random fault injection. It avoids the known limits, so each failure is the firmware's. */
#include "rig.h"

#include <stdio.h>

enum { KINDS_OF_MACHINE = 10, KINDS = 14, CHECKS_BEFORE_BLANK = 3, LONGEST_SPARKS_US = 30 * MS };

/* The faults that have an end of their own, and would disturb the replacement of a board. */
enum { PASSING = QUORING_FAULT_POWER | QUORING_FAULT_PLUG | QUORING_FAULT_LOSS | QUORING_FAULT_HANG |
                 QUORING_FAULT_TRANSCEIVER | QUORING_FAULT_LINK | QUORING_FAULT_RECEIVER | QUORING_FAULT_LAG };

static uint64_t end_of_fault(quoring_rig_t *rig) { return rig->now + 1 + qrig_random(rig, 4 * qrig_timeout(rig)); }

void qrig_cut_power(board_t *board)
{
    qrig_power_off(board);
    board->power_back = end_of_fault(board->rig);
}

/* What the test itself has caused stays as it is. */
static void end_now(const quoring_rig_t *rig, uint64_t *end)
{
    if (*end != NEVER) *end = rig->now;
}

static void end_faults(quoring_rig_t *rig, uint32_t kinds)
{
    if (kinds & QUORING_FAULT_LOSS) rig->loss_end = 0;
    if (kinds & QUORING_FAULT_SENSOR) end_now(rig, &rig->sensor_end);
    if (kinds & QUORING_FAULT_LAG) end_now(rig, &rig->lag_end);
    if (kinds & QUORING_FAULT_BLANK) rig->checks_to_blank = 0;
    EACH_WIRE(wire, rig) {
        if (kinds & QUORING_FAULT_LINK) end_now(rig, &wire->fault_end);
    }
    EACH_STATION(board, rig) {
        if (kinds & QUORING_FAULT_DRIFT) qrig_set_drift(board, 0);
        if (kinds & QUORING_FAULT_HANG) end_now(rig, &board->hang_end);
        if (kinds & QUORING_FAULT_TRANSCEIVER) end_now(rig, &board->errors_end);
        if (kinds & QUORING_FAULT_RECEIVER) end_now(rig, &board->receiver_end);
        if (kinds & QUORING_FAULT_SENSOR) end_now(rig, &board->sensor_end);
        if (kinds & (is_device(board) ? QUORING_FAULT_DEVICE : QUORING_FAULT_PLUG)) end_now(rig, &board->plug_back);
        if (kinds & (is_device(board) ? QUORING_FAULT_DEVICE : QUORING_FAULT_POWER)) {
            end_now(rig, &board->power_back);
            board->chip.writes_to_cut = 0;
            board->cuts_next_erase = false;
        }
    }
}

void qrig_set_faults(quoring_rig_t *rig, uint32_t faults)
{
    uint32_t impossible = 0;
    if (rig->links == 1) impossible |= QUORING_FAULT_LINK;
    if (!rig->wires[QUORING_FIRST_LINK].can) impossible |= QUORING_FAULT_RECEIVER | QUORING_FAULT_SPARKS;
    if (!rig->wires[QUORING_SECOND_LINK].is_gateway) impossible |= QUORING_FAULT_LAG;
    rig->faults = faults & QUORING_FAULT_FIELD & ~impossible;
    end_faults(rig, ~faults);
}

/* The leader is chosen more often, because its faults matter most. */
static board_t *choose_board(quoring_rig_t *rig)
{
    board_t *leader = qrig_leader(rig);
    return leader && qrig_random(rig, 3) == 0 ? leader : &rig->boards[qrig_random(rig, rig->config.nodes)];
}

static void fail_power(board_t *board)
{
    switch (qrig_random(board->rig, 4)) {
    case 0: qrig_cut_power(board); break;
    case 1: board->chip.writes_to_cut = 1 + qrig_random(board->rig, 8); break;
    case 2: board->cuts_next_erase = true; break;
    default:
        EACH_BOARD(each, board->rig) {
            if (each->is_on) qrig_cut_power(each);
        }
    }
}

/* Once all boards have had the new firmware, they may use its fields, and none may go back. So
 * board 0 keeps the old one while the others update and roll back, and its update is final. */
static void change_firmware(quoring_rig_t *rig)
{
    board_t *next = NULL;
    EACH_BOARD(board, rig) {
        if (board->firmware == QUORING_OLD_FIRMWARE) next = board;
    }
    board_t *any = &rig->boards[qrig_random(rig, rig->config.nodes)];
    bool may_go_back = rig->boards[0].firmware == QUORING_OLD_FIRMWARE && any->firmware == QUORING_NEW_FIRMWARE;
    if (may_go_back && qrig_random(rig, 2)) next = any;
    if (!next || !next->is_on) return;
    next->firmware = next->firmware == QUORING_OLD_FIRMWARE ? QUORING_NEW_FIRMWARE : QUORING_OLD_FIRMWARE;
    qrig_power_on(next);
}

/* A log may be lost only while the others have all entries, and no vote of a witness depends on it.
 * So all faults pause until the cluster has been healthy for some election timeouts. */
static void approach_blank_board(quoring_rig_t *rig)
{
    if (qrig_unhealthy_board(rig) || !qrig_status(qrig_leader(rig)).tolerates_failure) {
        rig->checks_to_blank = 0;
    } else if (--rig->checks_to_blank == 0) {
        quoring_rig_replace(rig, choose_board(rig)->id);
    }
    rig->next_fault = rig->now + qrig_timeout(rig);
}

static void pull_plug(board_t *station)
{
    if (!station->is_unplugged) station->plug_back = end_of_fault(station->rig);
    station->is_unplugged = true;
}

static void fail_device(quoring_rig_t *rig)
{
    unsigned devices = rig->stations - rig->config.nodes;
    if (devices == 0) return;
    board_t *device = &rig->boards[rig->config.nodes + qrig_random(rig, devices)];
    if (!device->is_on) return;
    if (qrig_random(rig, 2)) qrig_cut_power(device);
    else pull_plug(device);
}

/* Only one link fails at a time: at this board, or everywhere. */
static void fail_link(board_t *board)
{
    quoring_rig_t *rig = board->rig;
    if (rig->wires[0].fault || rig->wires[1].fault) return;
    wire_t *wire = &rig->wires[qrig_random(rig, MAX_LINKS)];
    wire->fault = (uint8_t)(QUORING_LINK_CUT + qrig_random(rig, QUORING_LINK_LOOSE));
    wire->faulty_id = qrig_random(rig, 2) ? board->id : QUORING_NO_NODE;
    wire->fault_end = end_of_fault(rig);
}

/* A watchdog ends half of the hangs. */
static void end_hang(board_t *board)
{
    quoring_rig_hang(board->rig, board->id, false);
    if (qrig_random(board->rig, 2)) qrig_power_on(board);
}

/* Begins a fault that acts until `end`, and returns false if it acts already. */
static bool begin_until(quoring_rig_t *rig, uint64_t *end)
{
    if (rig->now < *end) return false;
    *end = end_of_fault(rig);
    return true;
}

/* A seed keeps its faults when later versions add kinds that the test does not ask for. */
static uint32_t choose_kind(quoring_rig_t *rig)
{
    unsigned kinds = rig->faults > QUORING_FAULT_MACHINE ? KINDS : rig->links > 1 ? KINDS_OF_MACHINE : KINDS_OF_MACHINE - 1;
    uint32_t kind = 0;
    while (!(kind & rig->faults)) kind = 1u << qrig_random(rig, kinds);
    return kind;
}

static void begin_fault(quoring_rig_t *rig)
{
    uint32_t kind = choose_kind(rig);
    board_t *board = choose_board(rig);
    rig->next_fault = end_of_fault(rig);
    if (!board->is_on) return;
    switch (kind) {
    case QUORING_FAULT_POWER: fail_power(board); break;
    case QUORING_FAULT_PLUG: pull_plug(board); break;
    case QUORING_FAULT_DEVICE: fail_device(rig); break;
    case QUORING_FAULT_LINK: fail_link(board); break;
    case QUORING_FAULT_HANG:
        if (!board->is_hung) board->hang_end = end_of_fault(rig);
        board->is_hung = true;
        break;
    case QUORING_FAULT_TRANSCEIVER:
        if (board->error_percent) break;
        board->errors_end = end_of_fault(rig);
        board->error_percent = (uint8_t)(1 + qrig_random(rig, 100));
        break;
    case QUORING_FAULT_RECEIVER:
        if (begin_until(rig, &board->receiver_end)) board->receiver_error_percent = (uint8_t)(1 + qrig_random(rig, 100));
        break;
    case QUORING_FAULT_LAG:
        if (begin_until(rig, &rig->lag_end)) rig->lag_us = qrig_random(rig, 4 * qrig_timeout(rig));
        break;
    case QUORING_FAULT_SENSOR: begin_until(rig, qrig_random(rig, 2) ? &board->sensor_end : &rig->sensor_end); break;
    case QUORING_FAULT_SPARKS: rig->sparks_end = later(rig->sparks_end, rig->now + 1 + qrig_random(rig, LONGEST_SPARKS_US)); break;
    case QUORING_FAULT_LOSS: rig->loss_end = end_of_fault(rig); break;
    case QUORING_FAULT_BLANK:
        end_faults(rig, PASSING);
        rig->checks_to_blank = CHECKS_BEFORE_BLANK;
        break;
    case QUORING_FAULT_DRIFT: qrig_set_drift(board, board->drift_ppm ? 0 : board->config.lease_drift_ppm); break;
    default: change_firmware(rig);
    }
}

uint64_t qrig_run_faults(quoring_rig_t *rig)
{
    if (rig->faults && rig->next_fault <= rig->now) {
        if (rig->checks_to_blank) approach_blank_board(rig);
        else begin_fault(rig);
    }
    uint64_t next = rig->faults ? rig->next_fault : NEVER;
    EACH_WIRE(wire, rig) {
        if (wire->fault_end <= rig->now) quoring_rig_link(rig, wire->number, QUORING_NO_NODE, QUORING_LINK_WORKS);
        next = earlier(next, wire->fault_end);
    }
    EACH_STATION(board, rig) {
        if (board->power_back <= rig->now) qrig_power_on(board);
        if (board->plug_back <= rig->now) quoring_rig_plug(rig, board->id, true);
        if (board->hang_end <= rig->now) end_hang(board);
        if (board->errors_end <= rig->now) quoring_rig_transceiver(rig, board->id, 0);
        next = earlier(next, earlier(board->power_back, board->plug_back));
        next = earlier(next, earlier(board->hang_end, board->errors_end));
    }
    return next;
}

/* ---- What the test learns of the faults ------------------------------------------------------ */

/* In the order of their bits. */
static const char *const NAMES[KINDS] = {
    "is off", "is unplugged", "loses frames", "is blank", "drifts", "has new firmware", "hangs", "has a bad transceiver", "",
    "has a bad link", "has a bad receiver", "sees sparks", "has a failed sensor", "has a lagging gateway"};

bool qrig_has_bad_receiver(const board_t *station) { return station->rig->now < station->receiver_end; }

uint32_t qrig_own_faults(const board_t *station)
{
    const quoring_rig_t *rig = station->rig;
    uint32_t faults = 0;
    if (!station->is_on) faults |= QUORING_FAULT_POWER;
    if (station->is_unplugged) faults |= QUORING_FAULT_PLUG;
    if (station->is_replaced) faults |= QUORING_FAULT_BLANK;
    if (station->drift_ppm) faults |= QUORING_FAULT_DRIFT;
    if (station->firmware == QUORING_NEW_FIRMWARE) faults |= QUORING_FAULT_FIRMWARE;
    if (station->is_hung) faults |= QUORING_FAULT_HANG;
    if (station->error_percent) faults |= QUORING_FAULT_TRANSCEIVER;
    if (qrig_has_bad_receiver(station)) faults |= QUORING_FAULT_RECEIVER;
    if (rig->now < station->sensor_end) faults |= QUORING_FAULT_SENSOR;
    for (uint8_t link = 0; link < rig->links; link++) {
        if (rig->wires[link].fault && rig->wires[link].faulty_id == station->id) faults |= QUORING_FAULT_LINK;
    }
    return faults;
}

uint32_t qrig_shared_faults(const quoring_rig_t *rig)
{
    uint32_t faults = 0;
    if (rig->now < rig->loss_end) faults |= QUORING_FAULT_LOSS;
    if (rig->now < rig->sparks_end) faults |= QUORING_FAULT_SPARKS;
    if (rig->now < rig->sensor_end) faults |= QUORING_FAULT_SENSOR;
    if (rig->now < rig->lag_end) faults |= QUORING_FAULT_LAG;
    for (uint8_t link = 0; link < rig->links; link++) {
        if (rig->wires[link].fault && rig->wires[link].faulty_id == QUORING_NO_NODE) faults |= QUORING_FAULT_LINK;
    }
    return faults;
}

uint32_t quoring_rig_faults(const quoring_rig_t *rig, uint8_t id)
{
    if (id >= rig->stations) return 0;
    const board_t *station = &rig->boards[id];
    uint32_t of_boards_only = is_device(station) ? QUORING_FAULT_SENSOR | QUORING_FAULT_LAG : 0;
    return (qrig_own_faults(station) | qrig_shared_faults(rig)) & ~of_boards_only;
}

static void trace_changes(const quoring_rig_t *rig, const char *subject, uint32_t faults, uint32_t *traced)
{
    for (unsigned kind = 0; kind < KINDS; kind++) {
        if ((faults ^ *traced) >> kind & 1) qrig_trace(rig, "%s: %s %s", faults >> kind & 1 ? "begins" : "ends", subject, NAMES[kind]);
    }
    *traced = faults;
}

void qrig_trace_faults(quoring_rig_t *rig)
{
    trace_changes(rig, "each board", qrig_shared_faults(rig), &rig->traced_faults);
    EACH_STATION(station, rig) {
        char subject[16];
        snprintf(subject, sizeof subject, "%s %u", is_device(station) ? "device" : "board", station->id);
        trace_changes(rig, subject, qrig_own_faults(station), &station->traced_faults);
    }
}

void quoring_rig_fail(const char *sentence)
{
    if (!qrig_entered()) qrig_exit(sentence);
    quoring_rig_t *rig = qrig_entered()->rig;
    char text[sizeof rig->failure] = "";
    EACH_STATION(station, rig) {
        for (unsigned kind = 0; kind < KINDS; kind++) {
            if (!(quoring_rig_faults(rig, station->id) >> kind & 1)) continue;
            size_t used = strlen(text);
            snprintf(text + used, sizeof text - used, " %s %u %s.", is_device(station) ? "Device" : "Board", station->id, NAMES[kind]);
        }
    }
    qrig_fail(rig, "%s%s", sentence, text);
}

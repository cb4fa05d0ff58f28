/* The error counters of a CAN controller, by the fault confinement of ISO 11898-1. */
#include "rig.h"

enum { ERROR_WEIGHT = 8, PASSIVE_ERRORS = 128, BUS_OFF_ERRORS = 256 };
enum { MOST_RECEIVE_ERRORS = 255, RECEIVE_ERRORS_AFTER_PASSIVE = 119 };

/* A controller returns from bus-off when it has seen so many pauses of so many bits. */
enum { RECOVERY_PAUSES = 128, PAUSE_BITS = 11 };

static uint64_t pauses_us(const port_t *port, uint64_t count) { return count * PAUSE_BITS * SECOND / port->wire->can->bit_rate; }

int qrig_bus_state(const port_t *port)
{
    if (port->station->rig->now < port->bus_off_end) return QUORING_BUS_OFF;
    bool is_passive = port->send_errors >= PASSIVE_ERRORS || port->receive_errors >= PASSIVE_ERRORS;
    return is_passive ? QUORING_BUS_PASSIVE : QUORING_BUS_ACTIVE;
}

static void go_bus_off(port_t *port)
{
    quoring_rig_t *rig = port->station->rig;
    bool is_news = rig->now > port->bus_off_end + qrig_timeout(rig);
    if (is_news) qrig_trace(rig, "%s %u goes bus-off", is_device(port->station) ? "device" : "board", port->station->id);
    port->send_errors = 0;
    port->receive_errors = 0;
    port->bus_off_end = rig->now + pauses_us(port, RECOVERY_PAUSES);
}

/* The controller interrupts its board when errors change its state. */
static void count_errors(port_t *port, unsigned of_sending, unsigned of_receiving)
{
    int before = qrig_bus_state(port);
    port->send_errors += of_sending;
    port->receive_errors = (unsigned)earlier(port->receive_errors + of_receiving, MOST_RECEIVE_ERRORS);
    if (port->send_errors >= BUS_OFF_ERRORS) go_bus_off(port);
    if (qrig_bus_state(port) != before) qrig_wake(port->station);
}

void qrig_count_sending(port_t *port, frame_fate_t fate)
{
    if (fate == FRAME_DAMAGED) count_errors(port, ERROR_WEIGHT, 0);
    if (fate == FRAME_UNACKNOWLEDGED && qrig_counts_missing_acknowledgement(port)) count_errors(port, ERROR_WEIGHT, 0);
    if (fate == FRAME_SENT && port->send_errors > 0) port->send_errors--;
}

/* So a controller that is alone becomes passive, but never goes bus-off. */
bool qrig_counts_missing_acknowledgement(const port_t *port) { return qrig_bus_state(port) == QUORING_BUS_ACTIVE; }

bool qrig_flag_error(port_t *port)
{
    if (qrig_bus_state(port) != QUORING_BUS_ACTIVE) return false;
    /* The flags of the others follow its own, which tells it that it was the first. */
    count_errors(port, 0, ERROR_WEIGHT);
    return true;
}

void qrig_count_bad_reception(port_t *port) { count_errors(port, 0, 1); }

void qrig_count_good_reception(port_t *port)
{
    if (port->receive_errors >= PASSIVE_ERRORS) port->receive_errors = RECEIVE_ERRORS_AFTER_PASSIVE;
    else if (port->receive_errors > 0) port->receive_errors--;
}

/* A frame ends with one pause, however long it is. */
void qrig_delay_recovery(port_t *port, uint64_t frame_us) { port->bus_off_end += frame_us - earlier(frame_us, pauses_us(port, 1)); }

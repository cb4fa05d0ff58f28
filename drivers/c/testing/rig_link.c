/* What connects the boards: the links with their faults, and the one for datagrams. rig_bus.c has
 * CAN, rig_line.c has RS-485, and rig_gateway.c has the buffer of a gateway. */
#include "rig.h"

enum { DATAGRAM_US = 200 };

/* A message has many CAN frames, and needs all of them. */
enum { DATAGRAM_LOSS_PERCENT = 20, CAN_LOSS_PERCENT = 3 };

enum { LOSSY_PERCENT = 10, LONGEST_CONTACT_US = 20 * MS };

void qrig_lay_wires(quoring_rig_t *rig)
{
    const quoring_rig_config_t *config = &rig->config;
    int second_links = (config->second_can.bit_rate != 0) + (config->second_rs485.baud != 0) + (config->second_gateway_us != 0);
    rig->links = second_links ? 2 : 1;
    if (second_links > 1) qrig_fail(rig, "the simulator takes only one second link.");
    for (uint8_t link = 0; link < MAX_LINKS; link++) {
        const quoring_can_t *can = link == QUORING_FIRST_LINK ? &config->can : &config->second_can;
        rig->wires[link] = (wire_t){.rig = rig, .number = link, .can = can->bit_rate ? can : NULL, .fault_end = NEVER};
        rig->wires[link].foreign_random = ~config->seed * (link + 2u);
        for (board_t *station = rig->boards; station < rig->boards + MAX_STATIONS; station++) {
            station->ports[link].station = station;
            station->ports[link].wire = &rig->wires[link];
        }
    }
    rig->wires[QUORING_SECOND_LINK].baud = config->second_rs485.baud;
    rig->wires[QUORING_SECOND_LINK].is_gateway = config->second_gateway_us != 0;
}

void qrig_reset_ports(board_t *station)
{
    for (port_t *port = station->ports; port < station->ports + MAX_LINKS; port++) {
        qrig_empty_mailboxes(port);
        qrig_clear(&port->inbox);
        qrig_clear_buffer(port);
        port->send_errors = 0;
        port->receive_errors = 0;
        port->bus_off_end = 0;
        port->write_end = 0;
    }
}

uint64_t qrig_next_arrival(const board_t *station)
{
    const port_t *second = &station->ports[QUORING_SECOND_LINK];
    uint64_t on_second = second->buffer.first ? second->buffer.first->arrival : qrig_first_time(&second->inbox);
    return earlier(qrig_first_time(&station->ports[QUORING_FIRST_LINK].inbox), on_second);
}

/* ---- Faults ---------------------------------------------------------------------------------- */

bool qrig_has_fault(const port_t *port, uint8_t fault)
{
    const wire_t *wire = port->wire;
    return wire->fault == fault && (wire->faulty_id == QUORING_NO_NODE || wire->faulty_id == port->station->id);
}

bool qrig_has_second_link(const board_t *station)
{
    const quoring_rig_t *rig = station->rig;
    return rig->links > 1 && !is_device(station) && (!rig->config.is_second_link_new || station->firmware == QUORING_NEW_FIRMWARE);
}

wire_t *qrig_wire_of(const port_t *port)
{
    const board_t *station = port->station;
    bool has_power = station->is_on && !station->chip.has_failed;
    bool exists = port->wire->number == station->bus || qrig_has_second_link(station);
    bool is_cut = qrig_has_fault(port, QUORING_LINK_CUT) || (qrig_has_fault(port, QUORING_LINK_LOOSE) && port->wire->is_open);
    if (!has_power || !exists || is_cut || station->is_unplugged || station->rig->now < port->bus_off_end) return NULL;
    return qrig_has_fault(port, QUORING_LINK_SWAPPED) ? &station->rig->wires[1 - port->wire->number] : port->wire;
}

static bool is_unlucky(const wire_t *wire)
{
    unsigned percent = wire->can ? CAN_LOSS_PERCENT : DATAGRAM_LOSS_PERCENT;
    return wire->rig->now < wire->rig->loss_end && qrig_random(wire->rig, 100) < percent;
}

unsigned qrig_copies_for(const port_t *port, const wire_t *wire)
{
    if (qrig_wire_of(port) != wire || qrig_has_fault(port, QUORING_LINK_SHORTED) || is_unlucky(wire)) return 0;
    if (qrig_has_fault(port, QUORING_LINK_LOSSY) && qrig_random(wire->rig, 100) < LOSSY_PERCENT) return 0;
    return is_unlucky(wire) ? 2 : 1;
}

/* Opens or closes a loose contact if that is due, and returns when it is next. */
static uint64_t shake_contact(wire_t *wire)
{
    if (wire->fault != QUORING_LINK_LOOSE) return NEVER;
    if (wire->contact_change <= wire->rig->now) {
        wire->is_open = !wire->is_open;
        wire->contact_change = wire->rig->now + 1 + qrig_random(wire->rig, LONGEST_CONTACT_US);
    }
    return wire->contact_change;
}

uint64_t qrig_run_links(quoring_rig_t *rig)
{
    uint64_t next = NEVER;
    EACH_WIRE(wire, rig) {
        next = earlier(next, shake_contact(wire));
        if (wire->can) next = earlier(next, qrig_run_bus(wire));
        if (wire->baud) next = earlier(next, qrig_run_line(wire));
    }
    return next;
}

/* ---- Datagrams ------------------------------------------------------------------------------- */

static size_t receive_datagram(void *context, void *bytes, size_t size)
{
    port_t *port = context;
    return qrig_take(&port->inbox, qrig_board_time(port->station), bytes, size);
}

static int send_datagram(void *context, uint8_t to, const void *bytes, size_t size)
{
    port_t *port = context;
    quoring_rig_t *rig = port->station->rig;
    if (qrig_has_fault(port, QUORING_LINK_FLOODED)) return QUORING_BUSY;
    uint64_t arrival = qrig_board_time(port->station) + (qrig_has_fault(port, QUORING_LINK_CROWDED) ? CROWDING : 1) * DATAGRAM_US;
    if (is_unlucky(port->wire)) arrival += qrig_random(rig, qrig_timeout(rig));
    if (!qrig_wire_of(port) || qrig_has_fault(port, QUORING_LINK_SHORTED) || to >= rig->config.nodes) return QUORING_OK;
    port_t *receiver = &rig->boards[to].ports[port->wire->number];
    for (unsigned copies = qrig_copies_for(receiver, port->wire); copies > 0; copies--) {
        if (port->wire->is_gateway) qrig_buffer_message(receiver, arrival, bytes, size);
        else qrig_push(&receiver->inbox, arrival, 0, bytes, size);
    }
    return QUORING_OK;
}

static quoring_link_t link_of(port_t *port)
{
    return (quoring_link_t){port, send_datagram, port->wire->is_gateway ? qrig_take_message : receive_datagram};
}

/* ---- The configuration ----------------------------------------------------------------------- */

static int connect_first(port_t *port, bool has_short_tags)
{
    board_t *board = port->station;
    if (port->wire->can) {
        quoring_can_t can = qrig_can_of(port);
        return has_short_tags ? quoring_add_sealed_can(&board->config, &can) : quoring_add_can(&board->config, &can);
    }
    board->config.additions.link_code = NULL;
    board->config.link = link_of(port);
    return QUORING_OK;
}

static int connect_second(port_t *port, bool has_short_tags)
{
    board_t *board = port->station;
    if (port->wire->can) {
        quoring_can_t can = qrig_can_of(port);
        return (has_short_tags ? quoring_add_second_sealed_can : quoring_add_second_can)(&board->config, &board->links, &can);
    }
    if (port->wire->baud) {
        quoring_rs485_t line = qrig_line_of(port);
        return quoring_add_second_rs485(&board->config, &board->links, &line);
    }
    quoring_link_t link = link_of(port);
    return quoring_add_second_link(&board->config, &board->links, &link);
}

int qrig_connect_links(board_t *board)
{
    bool has_short_tags = board->config.key && !board->rig->config.second_rs485.baud;
    if (!qrig_has_second_link(board)) return connect_first(&board->ports[QUORING_FIRST_LINK], has_short_tags);
    /* Beside CAN with short tags, a link of another kind must be the first. */
    int first = has_short_tags && board->rig->config.second_gateway_us ? QUORING_SECOND_LINK : QUORING_FIRST_LINK;
    int result = connect_first(&board->ports[first], has_short_tags);
    return result == QUORING_OK ? connect_second(&board->ports[1 - first], has_short_tags) : result;
}

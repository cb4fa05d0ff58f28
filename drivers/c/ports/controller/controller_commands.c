/* Commands. A place is in the list from its submission until `control` has seen how it ended. */
#include "controller_parts.h"

/* The product may have cleared `has_ended`, so only the list tells whether the place is in it. */
void qctl_await(quoring_command_t *command, quoring_request_t request)
{
    const quoring_command_t *listed = qctl.commands;
    while (listed && listed != command) listed = listed->own.next;
    if (!listed) {
        command->own.next = qctl.commands;
        qctl.commands = command;
    }
    command->own.request = request;
    qctl.has_request = request > 0 || qctl.has_request;
}

bool quoring_controller_submit(quoring_command_t *command, const void *bytes, size_t size)
{
    if (command->own.request || !qctl.node) return false;
    uint32_t within_us = command->within_us ? command->within_us : qctl_election_timeout();
    qctl_await(command, quoring_submit_within(qctl.node, bytes, size, within_us));
    return true;
}

bool quoring_controller_read(quoring_command_t *command)
{
    if (command->own.request || !qctl.node) return false;
    qctl_await(command, quoring_read(qctl.node));
    return true;
}

/* Returns whether the place stays in the list. */
static bool collect(quoring_command_t *command)
{
    command->has_ended = false;
    if (!command->own.request) return false;
    int result = quoring_result(qctl.node, command->own.request, command->response, &command->response_size);
    if (result == QUORING_BUSY) return true;
    if (result != QUORING_OK) command->response_size = 0;
    command->result = result;
    command->has_ended = true;
    command->own.request = 0;
    return true;
}

void qctl_collect_results(void)
{
    quoring_command_t **place = &qctl.commands;
    while (*place) {
        if (collect(*place)) place = &(*place)->own.next;
        else *place = (*place)->own.next;
    }
}

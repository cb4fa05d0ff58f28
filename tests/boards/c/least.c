/* The least that a controller calls: five functions, and no key. It is only linked, so that its
 * size shows what a program does not pay for.
 */
#define QUORING_NO_KEY
#include "quoring.h"

static QUORING_MEMORY(memory, 3, 256, 8, 4);
static quoring_config_t config;

int main(void)
{
    quoring_t *node;
    quoring_start(&node, memory, sizeof memory, &config);
    quoring_request_t request = quoring_submit(node, "on", 2);
    while (quoring_result(node, request, NULL, NULL) == QUORING_BUSY) quoring_poll(node);
    return quoring_may_drive(node, 0);
}

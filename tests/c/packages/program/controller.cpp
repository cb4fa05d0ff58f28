// Calls the controller from C++, and lets it refuse an output that the board cannot send.
#include "quoring_controller.h"

static quoring_board_t board;
static quoring_config_t config;
static quoring_output_t output;

int main()
{
    config.size = sizeof config;
    config.now_us = [](void *) { return uint64_t{0}; };
    config.lease_drift_ppm = 200;
    output.period_us = 50000;
    quoring_add_output(&output);
    if (quoring_controller_open(&board, &config, [](uint64_t) {}) != QUORING_E_CALLBACK) return 1;
    quoring_controller_step();
    return quoring_controller_reason().kind != QUORING_REASON_ERROR;
}

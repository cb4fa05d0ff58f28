/* The controller in place of the functions of least.c, with an input, an output and a command. It
 * is only linked. The macro SERVICE adds the service.
 */
#define QUORING_NO_KEY
#include "quoring_controller.h"

static QUORING_MEMORY(memory, 3, 256, 8, 4);
static quoring_config_t config;
static quoring_board_t board;
static quoring_input_t input;
static quoring_output_t output;
static quoring_command_t command;
static quoring_can_frame_t frame;

static void control(uint64_t now_us)
{
    (void)now_us;
    quoring_controller_submit(&command, "on", 2);
}

int main(void)
{
    board.memory = memory;
    quoring_add_input(&input);
    quoring_add_output(&output);
    quoring_add_stop_command("off", 3);
#ifdef SERVICE
    quoring_add_service(0x330, 0);
#endif
    quoring_controller_open(&board, &config, control);
    while (quoring_controller_step()) quoring_controller_hear(&frame, 0);
    return 0;
}

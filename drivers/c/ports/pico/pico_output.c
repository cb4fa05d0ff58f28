/* The output, as a one-shot timer in a PIO. No interrupt runs during an erase. */
#include "hardware/clocks.h"
#include "hardware/pio.h"
#include "hardware/sync.h"
#include "hardware/timer.h"

#include "../common/quoring_port.h"
#include "quoring_pico.h"

/* A round of the program takes five steps. A new count takes effect within two rounds. */
enum { ROUND_US = 50, STEPS_PER_SECOND = 5 * 1000000 / ROUND_US, LATENCY_US = 3 * ROUND_US };
enum { TOP = 0, OFF = 5 };

static PIO pio;
static unsigned machine;
static unsigned start;

int quoring_pico_output(unsigned pin)
{
    const uint16_t instructions[] = {
        [TOP] = pio_encode_pull(false, false), /* takes a new count, or else X */
        pio_encode_mov(pio_x, pio_osr),
        pio_encode_jmp_not_x(OFF),
        pio_encode_set(pio_pins, 1),
        pio_encode_jmp_x_dec(TOP),
        [OFF] = pio_encode_set(pio_pins, 0),
    };
    const pio_program_t program = {.instructions = instructions, .length = count_of(instructions), .origin = -1};
    if (pin >= MIN(NUM_BANK0_GPIOS, 32)) return QUORING_E_ARGUMENT;
    if (pio) {
        pio_sm_set_enabled(pio, machine, false);
        pio_sm_exec(pio, machine, instructions[OFF]);
    } else if (!pio_claim_free_sm_and_add_program(&program, &pio, &machine, &start)) {
        pio = NULL;
        return QUORING_E_FULL;
    }
    pio_sm_config settings = pio_get_default_sm_config();
    sm_config_set_wrap(&settings, start + TOP, start + OFF);
    sm_config_set_set_pins(&settings, pin, 1);
    /* The divider is rounded down, which ends the output early. */
    sm_config_set_clkdiv_int_frac(&settings, (uint16_t)(clock_get_hz(clk_sys) / STEPS_PER_SECOND), 0);
    pio_sm_init(pio, machine, start, &settings);
    pio_sm_exec(pio, machine, pio_encode_set(pio_x, 0));
    pio_sm_exec(pio, machine, instructions[OFF]);
    pio_sm_exec(pio, machine, pio_encode_set(pio_pindirs, 1));
    pio_gpio_init(pio, pin);
    pio_sm_set_enabled(pio, machine, true);
    return QUORING_OK;
}

void quoring_pico_drive_until(uint64_t end_us)
{
    if (!pio) return;
    while (!pio_sm_is_tx_fifo_empty(pio, machine)) {} /* for a round at most */
    uint32_t mask = save_and_disable_interrupts();
    pio_sm_put(pio, machine, quoring_time_left(time_us_64() + LATENCY_US, end_us, QUORING_LONGEST_DRIVE_US) / ROUND_US);
    restore_interrupts(mask);
}

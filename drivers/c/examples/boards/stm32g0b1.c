/* A board with an STM32G0B1. */
#include "pins.h"

enum { RCC = 0x40021000, CFGR = RCC + 0x08, IOPENR = RCC + 0x34, APBENR1 = RCC + 0x3C, CCIPR2 = RCC + 0x58 };
enum { GPIOA = 0x50000000, GPIOB = 0x50000400, IWDG = 0x40003000 };

#ifdef WITH_PLL
enum { PLL_FROM_CRYSTAL = 3, PLL_TIMES_8 = 8 << 8, PLL_R_ON = 1 << 28, PLL_R_BY_2 = 1 << 29 };
enum { CFGR_PLL = 2, CFGR_RUNS_ON_PLL = CFGR_PLL << 3 };

static void select_system_clock(void)
{
    start_pll(RCC, PLL_FROM_CRYSTAL | PLL_TIMES_8 | PLL_R_BY_2 | PLL_R_ON);
    set_wait_states(2);
    REGISTER(CFGR) = CFGR_PLL;
    while (REGISTER(CFGR) != (CFGR_PLL | CFGR_RUNS_ON_PLL)) {}
}
#else
static void select_system_clock(void) { enable(CFGR, 1); /* the crystal */ }
#endif

uint8_t board_start(void)
{
    enable(IOPENR, 1);
    set_pins(GPIOA, 2, 3);
#ifdef QUORING_STM32_SECOND_CAN
    enable(IOPENR, 2);
    set_pins_of_second_bus(GPIOB, 3);
#endif
    start_crystal(RCC);
    select_system_clock();
    enable(CCIPR2, 2 << 8);       /* the crystal for FDCAN */
    enable(APBENR1, 1 | 1 << 12); /* TIM2 and FDCAN */
    return read_id(GPIOA);
}

bool board_is_pressed(void) { return is_grounded(GPIOA, BUTTON); }
bool board_is_erase_pressed(void) { return is_grounded(GPIOA, ERASE_BUTTON); }
bool board_is_output_on(void) { return !is_grounded(GPIOA, OUTPUT); }
void board_start_watchdog(void) { start_watchdog(IWDG); }
void board_feed_watchdog(void) { feed_watchdog(IWDG); }

/* ST's board NUCLEO-G474RE, as it comes out of the box. */
#include "pins.h"

enum { RCC = 0x40021000, CFGR = RCC + 0x08, AHB2ENR = RCC + 0x4C, APB1ENR1 = RCC + 0x58 };
enum { GPIOA = 0x48000000, IWDG = 0x40003000 };
enum { CFGR_CRYSTAL = 2, APB1ENR1_TIM2EN = 1, APB1ENR1_USART2EN = 1 << 17, APB1ENR1_FDCANEN = 1 << 25 };

/* The debugger on the board shows this pin as a serial port. */
enum { CONSOLE = 2, BAUD = 115200 };
enum { USART2 = 0x40004400, CR1 = 0x00, BRR = 0x0C, ISR = 0x1C, TDR = 0x28 };
enum { CR1_UE = 1, CR1_TE = 1 << 3, ISR_TXE = 1 << 7 };

#ifdef WITH_PLL
enum { PLL_FROM_CRYSTAL = 3, PLL_BY_3 = 2 << 4, PLL_TIMES_36 = 36 << 8, PLL_R_BY_2 = 0, PLL_R_ON = 1 << 24 };
enum { CFGR_PLL = 3, CFGR_RUNS_ON_PLL = CFGR_PLL << 2, CFGR_AHB_BY_2 = 8 << 4 };

/* On the way to more than 80 MHz, the chip must run at half the speed for a microsecond. */
static void select_system_clock(void)
{
    start_pll(RCC, PLL_FROM_CRYSTAL | PLL_BY_3 | PLL_TIMES_36 | PLL_R_BY_2 | PLL_R_ON);
    set_wait_states(4);
    enable(CFGR, CFGR_AHB_BY_2);
    enable(CFGR, CFGR_PLL);
    while ((REGISTER(CFGR) & CFGR_RUNS_ON_PLL) != CFGR_RUNS_ON_PLL) {}
    for (int cycle = 0; cycle < BOARD_SYSTEM_HZ / 1000000; cycle++) (void)REGISTER(CFGR);
    REGISTER(CFGR) = CFGR_PLL;
}
#else
static void select_system_clock(void) { REGISTER(CFGR) = CFGR_CRYSTAL; }
#endif

uint8_t board_start(void)
{
    enable(AHB2ENR, 1);
    set_pins(GPIOA, 1, 9);
    start_crystal(RCC);
    select_system_clock(); /* FDCAN has the crystal by default */
    enable(APB1ENR1, APB1ENR1_TIM2EN | APB1ENR1_USART2EN | APB1ENR1_FDCANEN);
    REGISTER(USART2 + BRR) = BOARD_SYSTEM_HZ / BAUD;
    REGISTER(USART2 + CR1) = CR1_UE | CR1_TE;
    set_function(GPIOA, CONSOLE, 7);
    return read_id(GPIOA);
}

void board_print(const char *text)
{
    for (; *text; text++) {
        while (!(REGISTER(USART2 + ISR) & ISR_TXE)) {}
        REGISTER(USART2 + TDR) = (uint8_t)*text;
    }
}

bool board_is_pressed(void) { return is_grounded(GPIOA, BUTTON); }
bool board_is_erase_pressed(void) { return is_grounded(GPIOA, ERASE_BUTTON); }
bool board_is_output_on(void) { return !is_grounded(GPIOA, OUTPUT); }
void board_start_watchdog(void) { start_watchdog(IWDG); }
void board_feed_watchdog(void) { feed_watchdog(IWDG); }

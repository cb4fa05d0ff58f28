/* ST's board NUCLEO-G474RE, as it comes out of the box. */
#include "pins.h"

enum { RCC = 0x40021000, CFGR = RCC + 0x08, AHB2ENR = RCC + 0x4C, APB1ENR1 = RCC + 0x58 };
enum { GPIOA = 0x48000000, IWDG = 0x40003000 };
enum { CFGR_CRYSTAL = 2, APB1ENR1_TIM2EN = 1, APB1ENR1_USART2EN = 1 << 17, APB1ENR1_FDCANEN = 1 << 25 };

/* The debugger on the board shows this pin as a serial port. */
enum { CONSOLE = 2, BAUD = 115200 };
enum { USART2 = 0x40004400, CR1 = 0x00, BRR = 0x0C, ISR = 0x1C, TDR = 0x28 };
enum { CR1_UE = 1, CR1_TE = 1 << 3, ISR_TXE = 1 << 7 };

uint8_t board_start(void)
{
    enable(AHB2ENR, 1);
    set_pins(GPIOA, 1, 9);
    start_crystal(RCC);
    REGISTER(CFGR) = CFGR_CRYSTAL; /* for the system; FDCAN has it by default */
    enable(APB1ENR1, APB1ENR1_TIM2EN | APB1ENR1_USART2EN | APB1ENR1_FDCANEN);
    REGISTER(USART2 + BRR) = BOARD_HZ / BAUD;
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

/* A board with an STM32G0B1. */
#include "pins.h"

enum { RCC = 0x40021000, CFGR = RCC + 0x08, IOPENR = RCC + 0x34, APBENR1 = RCC + 0x3C, CCIPR2 = RCC + 0x58 };
enum { GPIOA = 0x50000000, GPIOB = 0x50000400, IWDG = 0x40003000 };

uint8_t board_start(void)
{
    enable(IOPENR, 1);
    set_pins(GPIOA, 2, 3);
#ifdef QUORING_STM32_SECOND_CAN
    enable(IOPENR, 2);
    set_pins_of_second_bus(GPIOB, 3);
#endif
    start_crystal(RCC);
    enable(CFGR, 1);              /* the crystal for the system */
    enable(CCIPR2, 2 << 8);       /* and for FDCAN */
    enable(APBENR1, 1 | 1 << 12); /* TIM2 and FDCAN */
    return read_id(GPIOA);
}

bool board_is_pressed(void) { return is_grounded(GPIOA, BUTTON); }
bool board_is_erase_pressed(void) { return is_grounded(GPIOA, ERASE_BUTTON); }
bool board_is_output_on(void) { return !is_grounded(GPIOA, OUTPUT); }
void board_start_watchdog(void) { start_watchdog(IWDG); }
void board_feed_watchdog(void) { feed_watchdog(IWDG); }

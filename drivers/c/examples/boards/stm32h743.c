/* A board with an STM32H743ZI. */
#include "pins.h"

enum { RCC = 0x58024400, CFGR = RCC + 0x10, AHB4ENR = RCC + 0xE0, APB1LENR = RCC + 0xE8, APB1HENR = RCC + 0xEC };
enum { GPIOA = 0x58020000, GPIOB = 0x58020400, IWDG = 0x58004800 };
enum { PWR = 0x58024800, CSR1 = PWR + 0x04, CR3 = PWR + 0x0C, CSR1_ACTVOSRDY = 1 << 13, CR3_LDOEN = 1 << 1 };

/* The chip leaves its limited startup mode once its internal regulator is set as the supply. */
void board_start_supply(void)
{
    REGISTER(CR3) |= CR3_LDOEN;
    while (!(REGISTER(CSR1) & CSR1_ACTVOSRDY)) {}
}

uint8_t board_start(void)
{
    enable(AHB4ENR, 1);
    set_pins(GPIOA, 1, 9);
#ifdef QUORING_STM32_SECOND_CAN
    enable(AHB4ENR, 2);
    set_pins_of_second_bus(GPIOB, 9);
#endif
    start_crystal(RCC);
    enable(CFGR, 2);          /* the crystal for the system; FDCAN has it by default */
    enable(APB1LENR, 1);      /* TIM2 */
    enable(APB1HENR, 1 << 8); /* FDCAN */
    return read_id(GPIOA);
}

bool board_is_pressed(void) { return is_grounded(GPIOA, BUTTON); }
bool board_is_erase_pressed(void) { return is_grounded(GPIOA, ERASE_BUTTON); }
bool board_is_output_on(void) { return !is_grounded(GPIOA, OUTPUT); }
void board_start_watchdog(void) { start_watchdog(IWDG); }
void board_feed_watchdog(void) { feed_watchdog(IWDG); }

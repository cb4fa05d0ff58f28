/* A board with an STM32F103RC, or for two buses with an STM32F105RC. */
#include "pins.h"

enum { RCC = 0x40021000, CFGR = RCC + 0x04, APB2ENR = RCC + 0x18, APB1ENR = RCC + 0x1C };
enum { GPIOA = 0x40010800, GPIOB = 0x40010C00, ODR = GPIOA + 0x0C, IWDG = 0x40003000 };
enum { PULLED_INPUT = 0x8, FUNCTION = 0xA };

static void configure(uint32_t port, uint32_t pin, uint32_t kind)
{
    uint32_t address = port + pin / 8 * 4;
    REGISTER(address) = (REGISTER(address) & ~(15u << pin % 8 * 4)) | kind << pin % 8 * 4;
}

uint8_t board_start(void)
{
    enable(APB2ENR, 1 << 2);
    enable(ODR, INPUTS); /* they are pulled up */
    for (uint32_t pin = 0; pin <= ERASE_BUTTON; pin++) {
        if (INPUTS >> pin & 1) configure(GPIOA, pin, PULLED_INPUT);
    }
    start_crystal(RCC);
    enable(CFGR, 1);              /* the crystal for the system */
    enable(APB1ENR, 3 | 1 << 25); /* TIM2, TIM3 and CAN */
    configure(GPIOA, OUTPUT, FUNCTION);
    configure(GPIOA, CAN_TX, FUNCTION);
#ifdef QUORING_STM32_SECOND_CAN
    enable(APB2ENR, 1 << 3);
    enable(APB1ENR, 1 << 26); /* CAN2 */
    configure(GPIOB, SECOND_CAN_TX, FUNCTION);
#endif
    return read_id(GPIOA);
}

bool board_is_pressed(void) { return is_grounded(GPIOA, BUTTON); }
bool board_is_erase_pressed(void) { return is_grounded(GPIOA, ERASE_BUTTON); }
bool board_is_output_on(void) { return !is_grounded(GPIOA, OUTPUT); }
void board_start_watchdog(void) { start_watchdog(IWDG); }
void board_feed_watchdog(void) { feed_watchdog(IWDG); }

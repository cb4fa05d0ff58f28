/* The witness board, with an STM32F407VG. */
#include "pins.h"

enum { RCC = 0x40023800, CFGR = RCC + 0x08, AHB1ENR = RCC + 0x30, AHB2ENR = RCC + 0x34, APB1ENR = RCC + 0x40 };
enum { GPIOA = 0x40020000, RNG_CR = 0x50060800, RNG_SR = RNG_CR + 4, RNG_DR = RNG_CR + 8 };

uint8_t board_start(void)
{
    enable(AHB1ENR, 1);
    set_pins(GPIOA, 1, 9);
    start_crystal(RCC);
    enable(CFGR, 1);              /* the crystal for the system */
    enable(APB1ENR, 1 | 1 << 25); /* TIM2 and CAN1 */
    return read_id(GPIOA);
}

uint64_t board_random(void)
{
    uint64_t number = 0;
    enable(RCC, 1 << 24); /* the PLL, whose reset settings give the RNG 48 MHz */
    enable(AHB2ENR, 1 << 6);
    enable(RNG_CR, 1 << 2);
    for (int word = 0; word < 2; word++) {
        while (!(REGISTER(RNG_SR) & 1)) {}
        number = number << 32 | REGISTER(RNG_DR);
    }
    return number;
}

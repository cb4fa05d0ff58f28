/* The pin and clock setup that all boards share. */
#ifndef PINS_H
#define PINS_H

#include "board.h"

#define REGISTER(address) (*(volatile uint32_t *)(address))

/* All are on port A. The buttons and the two id jumpers connect their pins to ground. */
enum { BUTTON = 0, OUTPUT = 1, ID_1 = 4, ERASE_BUTTON = 6, CAN_RX = 11, CAN_TX = 12 };
#ifdef QUORING_STM32G4
enum { ID_2 = 7 }; /* the LED of the NUCLEO-G474RE is on PA5 */
#else
enum { ID_2 = 5 };
#endif
enum { INPUTS = 1 << BUTTON | 1 << ID_1 | 1 << ID_2 | 1 << ERASE_BUTTON };

/* A board with a second bus has it on port B. */
enum { SECOND_CAN_RX = 12, SECOND_CAN_TX = 13 };

/* The F1 has different GPIO registers, so its board file sets up the pins. */
#ifdef QUORING_STM32F1
enum { IDR = 0x08 };
#else
enum { IDR = 0x10 };
#endif
enum { MODER = 0x00, PUPDR = 0x0C, AFR = 0x20 };

/* Sets bits, and waits until they have reached their register. */
static inline void enable(uint32_t address, uint32_t bits)
{
    REGISTER(address) |= bits;
    (void)REGISTER(address);
}

static inline void start_crystal(uint32_t rcc_cr)
{
    enable(rcc_cr, 1 << 16);
    while (!(REGISTER(rcc_cr) & 1 << 17)) {}
}

/* For the G0 and G4. */
static inline void start_pll(uint32_t rcc_cr, uint32_t configuration)
{
    const uint32_t pllcfgr = rcc_cr + 0x0C;
    REGISTER(pllcfgr) = configuration;
    enable(rcc_cr, 1 << 24);
    while (!(REGISTER(rcc_cr) & 1 << 25)) {}
}

/* For the G0 and G4. It leaves the prefetch off, as a G0B1 erratum requires. */
static inline void set_wait_states(uint32_t count)
{
    const uint32_t flash_acr = 0x40022000, latency = 7;
    REGISTER(flash_acr) = (REGISTER(flash_acr) & ~latency) | count;
    while ((REGISTER(flash_acr) & latency) != count) {}
}

static inline void set_mode(uint32_t port, uint32_t pin, uint32_t mode)
{
    REGISTER(port + MODER) = (REGISTER(port + MODER) & ~(3u << 2 * pin)) | mode << 2 * pin;
}

static inline void set_input(uint32_t port, uint32_t pin)
{
    REGISTER(port + PUPDR) |= 1u << 2 * pin;
    set_mode(port, pin, 0);
}

static inline void set_function(uint32_t port, uint32_t pin, uint32_t function)
{
    REGISTER(port + AFR + pin / 8 * 4) |= function << pin % 8 * 4;
    set_mode(port, pin, 2);
}

static inline void set_pins(uint32_t port, uint32_t timer_function, uint32_t can_function)
{
    for (uint32_t pin = 0; INPUTS >> pin != 0; pin++) {
        if (INPUTS >> pin & 1) set_input(port, pin);
    }
    set_function(port, OUTPUT, timer_function);
    set_function(port, CAN_RX, can_function);
    set_function(port, CAN_TX, can_function);
}

static inline void set_pins_of_second_bus(uint32_t port, uint32_t can_function)
{
    set_function(port, SECOND_CAN_RX, can_function);
    set_function(port, SECOND_CAN_TX, can_function);
}

static inline bool is_grounded(uint32_t port, uint32_t pin) { return !(REGISTER(port + IDR) >> pin & 1); }

/* Call it after the crystal has started, which gives the pull-ups time to charge the pins. */
static inline uint8_t read_id(uint32_t port) { return is_grounded(port, ID_1) + 2 * is_grounded(port, ID_2); }

/* It counts 4,096 ticks of the internal oscillator divided by 8. The oscillator runs at 32 kHz, or
 * 40 kHz on the F1. */
static inline void start_watchdog(uint32_t iwdg)
{
    REGISTER(iwdg) = 0xCCCC;
    REGISTER(iwdg) = 0x5555;
    REGISTER(iwdg + 4) = 1;
}

static inline void feed_watchdog(uint32_t iwdg) { REGISTER(iwdg) = 0xAAAA; }

#endif

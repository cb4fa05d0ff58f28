/* What TIM2 and TIM3 have in common. */
#ifndef QUORING_STM32_TIM_H
#define QUORING_STM32_TIM_H

#include "stm32_chip.h"

enum { TIM2 = 0x40000000, TIM3 = 0x40000400, TIM3_IRQ = TIM2_IRQ + 1 };
enum { CR1 = 0x00, CR2 = 0x04, SMCR = 0x08, DIER = 0x0C, SR = 0x10, EGR = 0x14, CCMR1 = 0x18, CCMR2 = 0x1C };
enum { CCER = 0x20, CNT = 0x24, PSC = 0x28, ARR = 0x2C, CCR1 = 0x34, CCR2 = 0x38, CCR3 = 0x3C };
enum { CR1_CEN = 1, DIER_UIE = 1, DIER_CC1IE = 1 << 1, DIER_CC3IE = 1 << 3, SR_CC1IF = 1 << 1, SR_CC3IF = 1 << 3 };
enum { EGR_UG = 1, CCER_CC2E = 1 << 4 };
enum { LOW_AT_MATCH = 2 << 12, LOW = 4 << 12, HIGH = 5 << 12 }; /* modes of channel 2 in CCMR1 */
enum { MEGAHERTZ = 1000000, UID_BYTES = 12 };

/* Returns whether a timer gives other code its tick, as the HAL time base does. */
static bool gives_tick(uint32_t timer, uint32_t interrupt)
{
    return (get(timer + DIER) & DIER_UIE) && (get(NVIC_ISER) >> interrupt & 1);
}

/* Stops a timer, and undoes the modes that generated code may have set. */
static void clear_modes(uint32_t timer)
{
    put(timer + DIER, 0);
    put(timer + SMCR, 0);
    put(timer + CR1, 0);
    put(timer + CCER, 0); /* a channel can become an output only while it is off */
    put(timer + CCMR2, 0);
}

#endif

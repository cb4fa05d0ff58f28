/* The model of an STM32, in place of the port's access to the processor. */
#ifndef STM32_MODEL_H
#define STM32_MODEL_H

#include <stdint.h>

uint32_t get(uint32_t address);
void put(uint32_t address, uint32_t value);
void barrier(void);
void mask_faults(void);
void unmask_faults(void);

/* Only Renode has interrupts and sleep. */
static inline uint32_t mask_interrupts(void) { return 0; }
static inline void restore_interrupts(uint32_t mask) { (void)mask; }
static inline void wait_for_interrupt(void) {}

#endif

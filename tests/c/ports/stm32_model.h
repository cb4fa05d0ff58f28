/* The model of an STM32, in place of the port's access to the processor. */
#ifndef STM32_MODEL_H
#define STM32_MODEL_H

#include <stdint.h>

uint32_t get(uint32_t address);
void put(uint32_t address, uint32_t value);
void put_half(uint32_t address, uint16_t value);
void put_byte(uint32_t address, uint8_t value);
uint32_t linked_at(uintptr_t pointer);
void barrier(void);
void mask_faults(void);
void unmask_faults(void);
uint32_t mask_interrupts(void);
void restore_interrupts(uint32_t mask);
void wait_for_interrupt(void);

#endif

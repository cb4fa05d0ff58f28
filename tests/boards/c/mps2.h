/* The UARTs of Arm's MPS2 board with the image AN385, a Cortex-M3. */
#ifndef MPS2_H
#define MPS2_H

#include <stdint.h>

typedef volatile struct {
    uint32_t data, state, control, interrupts, divider;
} uart_t;

#define UART(number) ((uart_t *)(0x40004000u + 0x1000u * (number)))
enum { UART_TX_FULL = 1 }; /* state */
enum { UART_TX = 1 };      /* control */

#endif

/* What the tests see of the model. It has what Renode lacks: torn words, caches, swapped banks, bit
 * timing, bus-off, and the G0, G4 and L4. */
#ifndef STM32_TEST_H
#define STM32_TEST_H

#include "quoring_stm32.h"
#include "stm32_model.h"

enum { G0, G4, L4, F4, H7 };
#if defined(QUORING_STM32G0)
#define FAMILY G0
#elif defined(QUORING_STM32G4)
#define FAMILY G4
#elif defined(QUORING_STM32L4)
#define FAMILY L4
#elif defined(QUORING_STM32F4)
#define FAMILY F4
#else
#define FAMILY H7
#endif

enum { MEMORY = 0x08000000, KIB = 1024, HAS_FDCAN = FAMILY != L4 && FAMILY != F4 };

typedef struct {
    int family;
    uint32_t device;
    uint32_t kib;
    uint32_t options;
    uint32_t second_bank_kib; /* where it begins; 0 for none */
    bool is_swapped;
    uint32_t log_from_kib; /* a write or an erase outside of the log ends the test */
    uint32_t log_kib;
} chip_t;

extern bool is_protected;
extern bool has_nmi_handler;

void reset_chip(const chip_t *chip);
void tear_word(uint32_t offset);

/* The CAN controller. It receives what it sends, as if another device had repeated it. */
bool is_can_address(uint32_t address);
uint32_t can_get(uint32_t address);
void can_put(uint32_t address, uint32_t value);
void can_run_bus(void);
void can_fail_bus(void);

/* Both are in cycles of the controller's clock. */
typedef struct {
    uint32_t length;
    uint32_t sample;
} bit_t;

bit_t can_nominal_bit(void);
bit_t can_data_bit(void);

#endif

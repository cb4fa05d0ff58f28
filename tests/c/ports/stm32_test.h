/* What the tests see of the model. It has what Renode lacks: torn words, caches, swapped banks, bit
 * timing, bus-off, frames that wait, and the F1, G4 and L4. */
#ifndef STM32_TEST_H
#define STM32_TEST_H

#include "quoring_stm32.h"
#include "stm32_model.h"

enum { F1, F4, G0, G4, H7, L4 };
#if defined(QUORING_STM32G0)
#define FAMILY G0
#elif defined(QUORING_STM32G4)
#define FAMILY G4
#elif defined(QUORING_STM32L4)
#define FAMILY L4
#elif defined(QUORING_STM32F1)
#define FAMILY F1
#elif defined(QUORING_STM32F4)
#define FAMILY F4
#else
#define FAMILY H7
#endif

enum { MEMORY = 0x08000000, KIB = 1024, HAS_FDCAN = FAMILY == G0 || FAMILY == G4 || FAMILY == H7 };
enum { MS = 1000, SECOND = 1000 * MS, TIMER_HZ = 72000000 };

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
extern bool is_stuck; /* the controller stays busy */
extern bool has_nmi_handler;

void reset_chip(const chip_t *chip);
void tear_word(uint32_t offset);

/* TIM2 and TIM3. Each reading of TIM2's counter takes a microsecond. */
extern uint64_t true_us;
extern bool is_output_on;
extern bool has_timer_handler;
bool is_timer_address(uint32_t address);
uint32_t timer_get(uint32_t address);
void timer_put(uint32_t address, uint32_t value);
void timer_run(uint64_t us);
void timer_take_interrupt(void);

/* The tests of stm32_can_test.c and stm32_timer_test.c. */
void test_can(void);
void test_timer(void);

/* The CAN controller. It receives what it sends, as if another device had repeated it. */
bool is_can_address(uint32_t address);
uint32_t can_get(uint32_t address);
void can_put(uint32_t address, uint32_t value);
/* Frames wait until this is called. It returns how many have left. */
unsigned can_run_bus(void);
void can_fail_bus(void);

/* Both are in cycles of the controller's clock. */
typedef struct {
    uint32_t length;
    uint32_t sample;
} bit_t;

/* Takes the fields of a register, each of which is 1 less than its count. */
static inline bit_t bit_of(uint32_t prescaler, uint32_t before, uint32_t after)
{
    return (bit_t){(prescaler + 1) * (before + after + 3), (prescaler + 1) * (before + 2)};
}

bit_t can_nominal_bit(void);
bit_t can_data_bit(void);

#endif

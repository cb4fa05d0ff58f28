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

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { MEMORY = 0x08000000, KIB = 1024, HAS_FDCAN = FAMILY == G0 || FAMILY == G4 || FAMILY == H7 };
enum { MS = 1000, SECOND = 1000 * MS, TIMER_HZ = 72000000, CAN_HZ = 20000000 };
enum { TIM2_INTERRUPT = FAMILY == G0 ? 15 : 28, REVISION_Y = 0x1003, REVISION_V = 0x2003 };

#ifdef QUORING_STM32_SECOND_CAN
enum { BUSES = 2 };
#else
enum { BUSES = 1 };
#endif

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

/* The addresses of the vector table, and of the port's code and constants. */
typedef struct {
    uint32_t vectors, code, constants;
} program_t;

extern program_t program;

/* While a write or an erase runs, a read of its bank or a write to FLASH_CR stalls the chip. The
 * model fetches no instructions, so a test reads the program's addresses itself. */
enum { PAGE_ERASE_US = 22 * MS };
extern unsigned stalls;

extern bool is_protected;
extern bool is_stuck; /* the controller stays busy */
extern bool has_nmi_handler;
extern bool corrupts_ecc_flags; /* a torn word raises the NMI, but sets no flag */
extern bool has_clock_failed;   /* the clock security system raises the NMI at each read */
extern unsigned unclaimed_nmis;
extern uint32_t revision;

void reset_chip(const chip_t *chip);
void tear_word(uint32_t offset);
bool is_prefetching(void);

/* The program uses the flash through the HAL: it unlocks it, and on the H7 enables the interrupt
 * for torn words. */
void hal_open_flash(uint32_t offset);
bool is_flash_open(uint32_t offset);
bool is_flash_idle(uint32_t offset);

/* TIM2 and TIM3. Each reading of TIM2's counter takes a microsecond. */
extern uint64_t true_us;
extern bool is_output_on;
extern bool are_pins_on[4]; /* those of TIM3 */
extern bool is_tim3_clock_off;
extern uint32_t tim3_write_us; /* the stall before each write to TIM3 */
extern bool has_timer_handler;
extern bool are_interrupts_masked;
bool is_timer_address(uint32_t address);
uint32_t timer_get(uint32_t address);
void timer_put(uint32_t address, uint32_t value);
void timer_run(uint64_t us);
void timer_take_interrupt(void);
void timer_set_pending(bool is_set);

/* The CRC unit. Without its clock it reads as 0. */
extern bool interrupts_use_crc; /* with other settings, whenever they are not masked */
extern unsigned crc_bytes;      /* that the port has written to it */
extern unsigned most_masked_crc_bytes;
void reset_crc(void);
bool is_crc_address(uint32_t address);
bool is_crc_clock_on(void);
uint32_t crc_get(uint32_t address);
void crc_put(uint32_t address, uint32_t value, unsigned bytes);
void crc_take_interrupt(void);

/* The HAL sets the unit up once, for a sum of 16 bits, and relies on that in each calculation. */
void hal_init_crc(void);
uint32_t hal_calculate_crc(uint32_t word);
void hal_deinit_crc(void);

/* The tests of the other files. */
void test_separate_bank(void);
void test_crc(void);
void test_can(int bus);
void test_command_fifo(int bus);
void test_timer(void);
void test_pins(void);
void test_withdrawal(int bus);
void test_both_controllers(void);

/* The functions of the port for each bus. */
typedef struct {
    int (*start)(quoring_can_t *can, uint32_t clock_hz, quoring_stm32_listener_t *listener);
    int (*send)(const quoring_can_frame_t *frame, uint8_t flags);
    int (*send_until)(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);
} port_t;

extern const port_t ports[BUSES];

/* The CAN controllers, on the buses 0 and 1. Each receives what it sends, as if another device had
 * repeated it. */
extern uint64_t can_silent_us[2]; /* the last withdrawn frame could arrive until then */
extern bool is_can_clock_off[2];  /* only bxCAN has a clock for each */
bool is_can_address(uint32_t address);
uint32_t can_get(uint32_t address);
void can_put(uint32_t address, uint32_t value);
/* Frames wait until this is called. It returns how many have left. */
unsigned can_run_bus(int bus);
void can_fail_bus(int bus);
/* Another device sends a frame with 11 bits. It is lost if three wait in the controller. */
void can_deliver(int bus, uint32_t id);
/* Returns the time of the longest classic frame. */
uint32_t can_frame_us(int bus);

/* The interrupts of CAN. One that is raised without being enabled ends the test. */
extern bool interrupts_after_each_write;
bool is_nvic_address(uint32_t address);
uint32_t nvic_get(uint32_t address);
void nvic_put(uint32_t address, uint32_t bits);
void take_pending_can_interrupts(void);
int can_raised_interrupt(int bus); /* its number; 0 for none */
void take_can_interrupts(void);
void run_can_handler(void);

/* What the handlers of CAN and TIM2 call. STM32CubeMX leaves a place before and after the HAL. */
typedef enum { ONLY_PORT, HAL_THEN_PORT, PORT_THEN_HAL, ONLY_HAL } handler_t;
extern handler_t handler;

/* What a handler of CAN checks before it calls the port. The HAL's function then clears the
 * rest. */
typedef enum { NOTHING, ANY_FLAG, ENABLED_FLAG, RECEIVE_FLAG, RECEIVE_FIFO, RAISED_LINE, CONDITIONS } condition_t;
extern condition_t can_condition;
extern unsigned can_interrupts; /* how often the handler has run */

void run_handler(void (*of_port)(void), void (*of_hal)(void));

/* These clear each flag whose interrupt is enabled. */
void hal_can_interrupt(void);
void hal_timer_interrupt(void);

/* These choose the settings that suit the port least. */
void hal_init_can(int bus);
void hal_init_timer(uint32_t timer);

void hal_start_can(int bus);
void hal_give_memory_to_fdcan2(uint32_t first_word, uint32_t frames);
void hal_take_tick(uint32_t timer, bool is_taken);
bool hal_has_tick(uint32_t timer);

/* Returns whether the port has refused with this error, and with these words in its sentence. */
bool is_refusal(int result, int error, const char *words);

/* Returns whether the port has started with a warning that has these words, and forgets it. */
bool is_warning(int result, const char *words);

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

bit_t can_nominal_bit(int bus);
bit_t can_data_bit(int bus);

#endif

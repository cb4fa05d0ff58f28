/* For the port's stm32_crc.c on the MPS2, which has no CRC unit. Its registers are free RAM there.
 * All addresses are constants, so the driver has the instructions that it has on an STM32. */
#define IN_RAM(address) (0x20110000u + (address) % 0x10000u)

static inline uint32_t get(uint32_t address) { return *(volatile uint32_t *)IN_RAM(address); }
static inline void put(uint32_t address, uint32_t value) { *(volatile uint32_t *)IN_RAM(address) = value; }
static inline void put_byte(uint32_t address, uint8_t value) { *(volatile uint8_t *)IN_RAM(address) = value; }
static inline void restore_interrupts(uint32_t mask) { __asm__ volatile("msr primask, %0" ::"r"(mask) : "memory"); }

static inline uint32_t mask_interrupts(void)
{
    uint32_t mask;
    __asm__ volatile("mrs %0, primask\n cpsid i" : "=r"(mask)::"memory");
    return mask;
}

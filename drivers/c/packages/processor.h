/* The choice of the library for a processor. Build systems run this file through the preprocessor,
 * with the flags of the firmware. It leaves the name of a Rust target, `one_file`, `none`, or
 * `unnamed`. With the macro QUORING_SMALL, a chip gets its small library. */

#ifdef QUORING_SMALL
#define LIBRARIES(full, small) quoring_target small
#else
#define LIBRARIES(full, small) quoring_target full
#endif

#if defined(__BYTE_ORDER__) && __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
quoring_target "none"

#elif defined(__linux__) && defined(__x86_64__) && defined(__LP64__)
quoring_target "x86_64-unknown-linux-gnu"
#elif defined(__linux__) && defined(__aarch64__) && defined(__LP64__)
quoring_target "aarch64-unknown-linux-gnu"

/* Only these libraries make no unaligned access. They run on each Cortex-M, with each float ABI. */
#elif defined(__ARM_ARCH_6M__) || defined(__ARM_ARCH_8M_BASE__)
LIBRARIES("thumbv6m-none-eabi", "thumbv6m-none-eabi-small")
#elif defined(__ARM_ARCH_PROFILE) && __ARM_ARCH_PROFILE == 'M' && !defined(__ARM_FEATURE_UNALIGNED)
LIBRARIES("thumbv6m-none-eabi", "thumbv6m-none-eabi-small")

/* Quoring passes no floats. But a linker refuses to mix the two conventions for them, and only the
 * small library names none. */
#elif (defined(__ARM_ARCH_7M__) || defined(__ARM_ARCH_7EM__)) && !defined(__ARM_PCS_VFP)
LIBRARIES("thumbv7m-none-eabi", "thumbv7m-none-eabi-small")
#elif defined(__ARM_ARCH_7EM__)
LIBRARIES("thumbv7em-none-eabihf", "thumbv7m-none-eabi-small")
#elif (defined(__ARM_ARCH_8M_MAIN__) || defined(__ARM_ARCH_8_1M_MAIN__)) && !defined(__ARM_PCS_VFP)
LIBRARIES("thumbv8m.main-none-eabi", "thumbv7m-none-eabi-small")
#elif defined(__ARM_ARCH_8M_MAIN__) || defined(__ARM_ARCH_8_1M_MAIN__)
LIBRARIES("thumbv8m.main-none-eabihf", "thumbv7m-none-eabi-small")

#elif defined(__riscv) && __riscv_xlen == 32 && defined(__riscv_float_abi_soft) && \
    defined(__riscv_mul) && defined(__riscv_compressed) && !defined(__riscv_abi_rve)
#if defined(__riscv_atomic)
LIBRARIES("riscv32imac-unknown-none-elf", "riscv32imc-unknown-none-elf-small")
#else
LIBRARIES("riscv32imc-unknown-none-elf", "riscv32imc-unknown-none-elf-small")
#endif

/* This is the default of arm-none-eabi-gcc, if no flag names a processor. */
#elif defined(__ARM_ARCH_4T__)
quoring_target "unnamed"

#elif __SIZEOF_POINTER__ == 4
quoring_target "one_file"
#else
quoring_target "none"
#endif

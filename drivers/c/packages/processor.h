/* The choice of the library for a processor. Build systems run this file through the preprocessor,
 * with the flags of the firmware. It leaves the name of a Rust target, `one_file`, `none`, or
 * `unnamed`. */

#if defined(__BYTE_ORDER__) && __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
quoring_target "none"

#elif defined(__linux__) && defined(__x86_64__) && defined(__LP64__)
quoring_target "x86_64-unknown-linux-gnu"
#elif defined(__linux__) && defined(__aarch64__) && defined(__LP64__)
quoring_target "aarch64-unknown-linux-gnu"

/* Only this library makes no unaligned access. It runs on each Cortex-M, with each float ABI. */
#elif defined(__ARM_ARCH_6M__) || defined(__ARM_ARCH_8M_BASE__)
quoring_target "thumbv6m-none-eabi"
#elif defined(__ARM_ARCH_PROFILE) && __ARM_ARCH_PROFILE == 'M' && !defined(__ARM_FEATURE_UNALIGNED)
quoring_target "thumbv6m-none-eabi"

/* Quoring passes no floats. But a linker refuses to mix the two conventions for them. */
#elif (defined(__ARM_ARCH_7M__) || defined(__ARM_ARCH_7EM__)) && !defined(__ARM_PCS_VFP)
quoring_target "thumbv7m-none-eabi"
#elif defined(__ARM_ARCH_7EM__)
quoring_target "thumbv7em-none-eabihf"
#elif (defined(__ARM_ARCH_8M_MAIN__) || defined(__ARM_ARCH_8_1M_MAIN__)) && !defined(__ARM_PCS_VFP)
quoring_target "thumbv8m.main-none-eabi"
#elif defined(__ARM_ARCH_8M_MAIN__) || defined(__ARM_ARCH_8_1M_MAIN__)
quoring_target "thumbv8m.main-none-eabihf"

#elif defined(__riscv) && __riscv_xlen == 32 && defined(__riscv_float_abi_soft) && \
    defined(__riscv_mul) && defined(__riscv_compressed) && !defined(__riscv_abi_rve)
#if defined(__riscv_atomic)
quoring_target "riscv32imac-unknown-none-elf"
#else
quoring_target "riscv32imc-unknown-none-elf"
#endif

/* This is the default of arm-none-eabi-gcc, if no flag names a processor. */
#elif defined(__ARM_ARCH_4T__)
quoring_target "unnamed"

#elif __SIZEOF_POINTER__ == 4
quoring_target "one_file"
#else
quoring_target "none"
#endif

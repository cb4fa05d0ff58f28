# Adds Quoring to a Zephyr application. Zephyr keeps the processor's flags out of CMAKE_C_FLAGS, so
# the library is chosen by Kconfig options.
if(NOT CONFIG_QUORING)
  return()
endif()

get_filename_component(root "${CMAKE_CURRENT_LIST_DIR}" DIRECTORY)
zephyr_include_directories("${root}/include")

set(library "")
if(CONFIG_ARCH_POSIX AND CONFIG_64BIT)
  set(library @HOST@)
elseif(CONFIG_64BIT OR CONFIG_BIG_ENDIAN OR NOT (CONFIG_ARM OR CONFIG_RISCV OR CONFIG_XTENSA))
  message(FATAL_ERROR "Quoring does not run on the board ${BOARD}. It needs a 32-bit little-endian "
    "ARM, RISC-V or Xtensa processor. Choose such a board, or the 64-bit form of native_sim.")
elseif(CONFIG_ARMV6_M_ARMV8_M_BASELINE OR (CONFIG_CPU_CORTEX_M AND CONFIG_TRAP_UNALIGNED_ACCESS))
  set(library thumbv6m-none-eabi)
elseif(CONFIG_ARMV8_M_MAINLINE AND CONFIG_FP_HARDABI)
  set(library thumbv8m.main-none-eabihf)
elseif(CONFIG_ARMV8_M_MAINLINE)
  set(library thumbv8m.main-none-eabi)
elseif(CONFIG_CPU_CORTEX_M AND CONFIG_FP_HARDABI)
  set(library thumbv7em-none-eabihf)
elseif(CONFIG_CPU_CORTEX_M)
  set(library thumbv7m-none-eabi)
elseif(CONFIG_RISCV_ISA_EXT_M AND CONFIG_RISCV_ISA_EXT_C
    AND NOT CONFIG_RISCV_ISA_RV32E AND NOT CONFIG_FLOAT_HARD)
  if(CONFIG_RISCV_ISA_EXT_A)
    set(library riscv32imac-unknown-none-elf)
  else()
    set(library riscv32imc-unknown-none-elf)
  endif()
endif()

if(library)
  zephyr_library_import(quoring "${root}/lib/${library}/libquoring.a")
else()
  zephyr_library_named(quoring)
  zephyr_library_sources("${root}/src/quoring.c")
  # Also in a debug build, which would need much more flash and stack.
  zephyr_library_compile_options(-Os)
endif()

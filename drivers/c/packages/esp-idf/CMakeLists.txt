# Quoring as a component of ESP-IDF.

# A library must have no instruction that the chip lacks, and the chip's float ABI. The ESP32-C2 and
# C3 have no atomic instructions. The ESP32-P4 passes floats in registers, so it takes the C file,
# like the Xtensa chips and all that are not known here.
set(library "")
if(CONFIG_IDF_TARGET MATCHES "^esp32(c2|c3)$")
  set(library riscv32imc-unknown-none-elf)
elseif(CONFIG_IDF_TARGET MATCHES "^esp32(c5|c6|c61|h2)$")
  set(library riscv32imac-unknown-none-elf)
elseif(CONFIG_IDF_TARGET STREQUAL "linux")
  set(library @HOST@)
endif()

if(library)
  idf_component_register(INCLUDE_DIRS include)
  add_prebuilt_library(quoring_prebuilt "${CMAKE_CURRENT_LIST_DIR}/lib/${library}/libquoring.a")
  target_link_libraries(${COMPONENT_LIB} INTERFACE quoring_prebuilt)
else()
  idf_component_register(SRCS src/quoring.c INCLUDE_DIRS include)
  # Also in a debug build, which would need much more flash and stack.
  target_compile_options(${COMPONENT_LIB} PRIVATE -Os)
endif()

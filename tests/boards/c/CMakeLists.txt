# The C images of the tests and measurements. It needs the toolchain file `cortex-m3.cmake`.
cmake_minimum_required(VERSION 3.16)
project(boards C)

add_subdirectory(../../../drivers/c quoring)

function(add_image name)
  set(script "${PROJECT_SOURCE_DIR}/mps2.ld")
  add_executable(${name} ${ARGN} startup.c)
  target_compile_options(${name} PRIVATE -Wall -Wextra -Werror -pedantic)
  target_link_libraries(${name} PRIVATE quoring::quoring)
  target_link_options(${name} PRIVATE -T "${script}")
  set_target_properties(${name} PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF SUFFIX .elf LINK_DEPENDS "${script}")
endfunction()

add_image(count count.c)
add_image(sizes sizes.c)
add_image(least least.c)

foreach(name controller service)
  add_image(${name} controller.c)
  target_link_libraries(${name} PRIVATE quoring::controller)
endforeach()
target_compile_definitions(service PRIVATE SERVICE)

# The same with the driver of the STM32G0 for its CRC unit.
set(port "${PROJECT_SOURCE_DIR}/../../../drivers/c/ports/stm32")
add_image(count_crc count.c "${port}/stm32_crc.c")
target_include_directories(count_crc PRIVATE . "${port}")
target_compile_definitions(count_crc PRIVATE CRC_UNIT QUORING_STM32G0 QUORING_STM32_MODEL="unit_in_ram.h")
set_source_files_properties("${port}/stm32_crc.c" PROPERTIES COMPILE_OPTIONS -mcpu=cortex-m0plus)

if(QUORING_TARGET MATCHES "-small$")
  target_compile_definitions(count PRIVATE WITHOUT_DIGESTS)
  target_compile_definitions(count_crc PRIVATE WITHOUT_DIGESTS)
endif()

# The name of each of these images lists its macros.
foreach(name CAN SEALED_CAN SECOND_CAN SECOND_SEALED_CAN RS485 TIME VERSIONS DIGESTS WITNESS CRC TIMEOUTS DIAGNOSIS
    HEALTH TEXTS CAN-TIME SEALED_CAN-TIME NO_NODE-WITNESS NO_NODE-WITNESS-CAN KEY-NAMES)
  add_image(${name} additions.c)
  string(REPLACE "-" ";" macros "${name}")
  target_compile_definitions(${name} PRIVATE ${macros})
endforeach()

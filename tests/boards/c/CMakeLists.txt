# The C images of the tests and measurements. It needs the toolchain file of the example `relays`.
cmake_minimum_required(VERSION 3.16)
project(boards C)

set(example "${PROJECT_SOURCE_DIR}/../../../drivers/c/examples/relays")
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
add_compile_options(-Werror)
add_subdirectory("${example}" example)

function(add_image name)
  add_executable(${name} ${ARGN} "${example}/startup_mps2.c")
  target_include_directories(${name} PRIVATE "${example}")
  target_compile_options(${name} PRIVATE -Wall -Wextra -pedantic)
  target_link_libraries(${name} PRIVATE quoring::quoring)
  target_link_options(${name} PRIVATE -T "${example}/mps2.ld")
  set_target_properties(${name} PROPERTIES
    C_STANDARD 99 C_EXTENSIONS OFF SUFFIX .elf LINK_DEPENDS "${example}/mps2.ld")
endfunction()

add_image(lockstep lockstep.c "${example}/relays.c" "${example}/emulated_flash.c")
add_image(count count.c)
add_image(sizes sizes.c)
add_image(least least.c)

# The name of each of these images lists its macros.
foreach(name CAN SEALED_CAN SECOND_CAN SECOND_SEALED_CAN RS485 TIME VERSIONS DIGESTS WITNESS DIAGNOSIS HEALTH TEXTS
    CAN-TIME SEALED_CAN-TIME NO_NODE-WITNESS NO_NODE-WITNESS-CAN)
  add_image(${name} additions.c)
  string(REPLACE "-" ";" macros "${name}")
  target_compile_definitions(${name} PRIVATE ${macros})
endforeach()

# A program on the real Pico SDK, for the boards of tests/boards/pico/emulate.js.
cmake_minimum_required(VERSION 3.16)
set(PICO_NO_PICOTOOL 1) # the SDK would download it
include("${PICO_SDK_PATH}/pico_sdk_init.cmake")
project(lamp C CXX ASM)
set(SKIP_PICO_CXX_OPTIONS 1) # they need the large library of C++
pico_sdk_init()
add_subdirectory(../../../../drivers/c quoring)

add_executable(lamp lamp.c)
target_link_libraries(lamp pico_stdlib quoring::pico quoring::check_port)
target_compile_options(lamp PRIVATE -Wall -Wextra -Werror)

# The emulator's ROM has only the functions for the flash.
pico_set_float_implementation(lamp compiler)
pico_set_double_implementation(lamp compiler)
pico_set_bit_ops_implementation(lamp compiler)
pico_set_mem_ops_implementation(lamp compiler)

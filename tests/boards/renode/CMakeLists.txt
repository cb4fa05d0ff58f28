# The programs in C that the scripts of this folder need. full_logs.py builds them.
cmake_minimum_required(VERSION 3.16)
project(renode C)

set(library "${PROJECT_SOURCE_DIR}/../../../drivers/c")
add_subdirectory("${library}" quoring)
add_compile_options(-Wall -Wextra)

function(add_start board script port processor)
  set(boards "${library}/examples/boards")
  add_executable(${board}.elf start.c "${boards}/startup.c" "${boards}/${board}.c")
  target_compile_options(${board}.elf PRIVATE -mcpu=${processor})
  target_link_libraries(${board}.elf PRIVATE quoring::${port})
  target_link_options(${board}.elf PRIVATE "-L${boards}" -T${script}.ld)
endfunction()

if(CMAKE_CROSSCOMPILING)
  add_start(stm32g0b1 stm32g0b1cc stm32g0 cortex-m0plus)
  add_start(stm32h743 stm32h743 stm32h7 cortex-m7)
else()
  add_executable(fill fill.c "${library}/testing/rig_chip.c" "${library}/testing/rig_parts.c"
    "${library}/testing/rig_queue.c")
  target_include_directories(fill PRIVATE "${library}/testing")
  target_compile_options(fill PRIVATE -O2)
  target_link_libraries(fill PRIVATE quoring::quoring)
endif()

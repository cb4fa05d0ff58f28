# Defines a target for each port and for the C simulator, which includes `quoring::quoring`. Their
# sources are compiled with the flags of the program that links them.

# quoring_add_sources(NAME FOLDER PATTERN...)
function(quoring_add_sources name folder)
  get_filename_component(folder "${CMAKE_CURRENT_LIST_DIR}/${folder}" ABSOLUTE)
  list(TRANSFORM ARGN PREPEND "${folder}/" OUTPUT_VARIABLE patterns)
  file(GLOB sources ${patterns})
  add_library(quoring::${name} INTERFACE IMPORTED ${quoring_SCOPE})
  target_sources(quoring::${name} INTERFACE ${sources})
  target_include_directories(quoring::${name} INTERFACE "${folder}")
  target_link_libraries(quoring::${name} INTERFACE quoring::quoring)
endfunction()

foreach(quoring_family F1 F4 G0 G4 H7 L4)
  string(TOLOWER "stm32${quoring_family}" quoring_port)
  quoring_add_sources(${quoring_port} stm32 *.c)
  target_compile_definitions(quoring::${quoring_port} INTERFACE QUORING_STM32${quoring_family})
endforeach()

quoring_add_sources(controller controller *.c)
quoring_add_sources(task common *.c)
quoring_add_sources(freertos freertos *.c)
target_link_libraries(quoring::freertos INTERFACE quoring::task)

quoring_add_sources(pico pico *.c)
target_link_libraries(quoring::pico INTERFACE
  hardware_flash hardware_pio hardware_uart pico_flash pico_rand pico_time pico_unique_id)

quoring_add_sources(fram fram *.c)
quoring_add_sources(linux linux *.c)
quoring_add_sources(rig ../testing rig*.c controller/*.c)
target_link_libraries(quoring::rig INTERFACE quoring::controller)
quoring_add_sources(check_port ../testing check_*.c)

# The guard is for devices without a node, so it does not bring the library.
add_library(quoring::guard INTERFACE IMPORTED ${quoring_SCOPE})
target_sources(quoring::guard INTERFACE "${CMAKE_CURRENT_LIST_DIR}/guard/quoring_guard.c")
target_include_directories(quoring::guard INTERFACE "${CMAKE_CURRENT_LIST_DIR}/guard")

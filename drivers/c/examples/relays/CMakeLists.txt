# The example `relays`: three boards on this host, or with a toolchain file the firmware of one.
cmake_minimum_required(VERSION 3.16)
project(relays C)

# In your copy, give the path of drivers/c here, or use find_package(quoring).
if(NOT TARGET quoring::quoring)
  add_subdirectory(../.. quoring)
endif()

add_executable(relays relays.c emulated_flash.c)
target_link_libraries(relays PRIVATE quoring::quoring)
target_compile_options(relays PRIVATE -Wall -Wextra -pedantic)
set_target_properties(relays PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF)

if(CMAKE_CROSSCOMPILING)
  target_sources(relays PRIVATE board_mps2.c startup_mps2.c)
  target_link_options(relays PRIVATE -T "${PROJECT_SOURCE_DIR}/mps2.ld")
  set_target_properties(relays PROPERTIES SUFFIX .elf LINK_DEPENDS "${PROJECT_SOURCE_DIR}/mps2.ld")
else()
  target_sources(relays PRIVATE board_host.c rack.c)
endif()

# The file that `find_package(quoring)` reads. It defines `quoring::quoring` and the ports.
if(TARGET quoring::quoring)
  return()
endif()

include("${CMAKE_CURRENT_LIST_DIR}/processor.cmake")
quoring_choose_target(quoring_LIBRARY "${CMAKE_CURRENT_LIST_DIR}/processor.h")
get_filename_component(quoring_PREFIX "${CMAKE_CURRENT_LIST_DIR}/../../.." ABSOLUTE)

if(quoring_LIBRARY STREQUAL "one_file")
  if(NOT CMAKE_C_COMPILER_LOADED)
    message(FATAL_ERROR "Quoring is a C file for this processor. Add C to the languages of project().")
  endif()
  add_library(quoring_one_file STATIC "${quoring_PREFIX}/src/quoring.c")
  target_include_directories(quoring_one_file PUBLIC "${quoring_PREFIX}/include")
  # Also in a debug build: without optimization, it needs several times the flash and the stack.
  target_compile_options(quoring_one_file PRIVATE -Os -ffunction-sections)
  add_library(quoring::quoring ALIAS quoring_one_file)
elseif(EXISTS "${quoring_PREFIX}/lib/${quoring_LIBRARY}/libquoring.a")
  add_library(quoring::quoring STATIC IMPORTED)
  set_target_properties(quoring::quoring PROPERTIES
    IMPORTED_LOCATION "${quoring_PREFIX}/lib/${quoring_LIBRARY}/libquoring.a"
    INTERFACE_INCLUDE_DIRECTORIES "${quoring_PREFIX}/include")
else()
  set(quoring_FOUND FALSE)
  string(CONCAT quoring_NOT_FOUND_MESSAGE "This package has no library for ${quoring_LIBRARY}. "
    "Set QUORING_TARGET to a folder in ${quoring_PREFIX}/lib, or build Quoring from its source "
    "with add_subdirectory(drivers/c).")
  return()
endif()
include("${quoring_PREFIX}/ports/ports.cmake")
if(NOT quoring_FIND_QUIETLY)
  message(STATUS "Quoring: using ${quoring_LIBRARY}")
endif()

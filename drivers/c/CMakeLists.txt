# Builds Quoring for C and C++ from its source, as the target `quoring::quoring`. It needs Rust.
# `packages/README.md` describes its use, and the packages that need no Rust.
cmake_minimum_required(VERSION 3.16)
project(quoring C)

set(QUORING_TARGET "" CACHE STRING "The Rust target; empty to ask the C compiler")
option(QUORING_SMALL "The small library of a chip" OFF)
set(QUORING_CARGO_DIR "${PROJECT_BINARY_DIR}/cargo" CACHE PATH "The folder in which cargo builds")

include(packages/cmake/processor.cmake)
quoring_choose_target(target "${PROJECT_SOURCE_DIR}/packages/processor.h")
if(target STREQUAL "one_file")
  message(FATAL_ERROR "Quoring has no Rust target for this processor. Use its CMake package, "
    "which compiles Quoring as one C file: see ${PROJECT_SOURCE_DIR}/packages/README.md.")
endif()
message(STATUS "Quoring: building for ${target}")

# A small library has only keys and cluster time by default, as in the packages.
set(is_full ON)
if(target MATCHES "-small$")
  set(is_full OFF)
  # Warns now if the library will be larger. The build reports a missing compiler.
  find_program(QUORING_RUSTC rustc HINTS "$ENV{HOME}/.cargo/bin" NO_CMAKE_FIND_ROOT_PATH)
  mark_as_advanced(QUORING_RUSTC)
  if(QUORING_RUSTC)
    include(packages/tested-rust.cmake)
    quoring_check_rust(is_tested "${QUORING_RUSTC}" "${PROJECT_SOURCE_DIR}")
  endif()
endif()
option(QUORING_KEY "Authenticated links" ON)
option(QUORING_MEMBERS "Changes of the members" ${is_full})
option(QUORING_TIME "Time, deadlines and versions of commands" ON)
option(QUORING_DIGESTS "The comparison of states" ${is_full})
option(QUORING_WITNESS "Clusters with a witness" ${is_full})

set(features "")
foreach(feature key members time digests witness)
  string(TOUPPER "${feature}" option)
  if(QUORING_${option})
    list(APPEND features ${feature})
  endif()
endforeach()
list(JOIN features "," features)
# Under this name, cargo finds the library that it has built for the packages.
if(features STREQUAL "key,members,time,digests,witness")
  set(features default)
endif()

# This runs in each build, because only cargo knows which sources there are. The copy keeps its
# date if nothing has changed, so programs are not linked again.
set(library "${PROJECT_BINARY_DIR}/libquoring.a")
set(fresh "${PROJECT_BINARY_DIR}/fresh/libquoring.a")
add_custom_target(quoring_cargo ALL
  COMMAND "${CMAKE_COMMAND}" "-DRUST_TARGET=${target}" "-DFEATURES=${features}" "-DAR=${CMAKE_AR}"
    "-DTARGET_DIR=${QUORING_CARGO_DIR}" "-DOUTPUT=${fresh}"
    -P "${PROJECT_SOURCE_DIR}/packages/library.cmake"
  COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${fresh}" "${library}"
  BYPRODUCTS "${library}"
  USES_TERMINAL VERBATIM)

add_library(quoring::quoring STATIC IMPORTED GLOBAL)
set_target_properties(quoring::quoring PROPERTIES
  IMPORTED_LOCATION "${library}"
  INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/include")
add_dependencies(quoring::quoring quoring_cargo)

set(quoring_SCOPE GLOBAL)
include(ports/ports.cmake)

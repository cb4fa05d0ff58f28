# A stand-in for ESP-IDF. Like the real functions, these make an interface library of a component
# without sources, refuse missing files, and import a library for the component's folder only.
add_library(build_properties INTERFACE)

function(idf_component_register)
  cmake_parse_arguments(given "" "" "SRCS;INCLUDE_DIRS;PRIV_REQUIRES" ${ARGN})
  foreach(folder IN LISTS given_INCLUDE_DIRS)
    if(given_UNPARSED_ARGUMENTS OR NOT IS_DIRECTORY "${CMAKE_CURRENT_LIST_DIR}/${folder}")
      message(FATAL_ERROR "idf_component_register(${ARGN}) is wrong")
    endif()
  endforeach()
  add_compile_options(-Og -fno-jump-tables -fstrict-volatile-bitfields)
  if(given_SRCS)
    add_library(__idf_quoring STATIC ${given_SRCS})
    target_include_directories(__idf_quoring PUBLIC ${given_INCLUDE_DIRS})
    target_link_libraries(__idf_quoring PRIVATE build_properties)
  else()
    add_library(__idf_quoring INTERFACE)
    target_include_directories(__idf_quoring INTERFACE ${given_INCLUDE_DIRS})
  endif()
  set(COMPONENT_LIB __idf_quoring PARENT_SCOPE)
endfunction()

function(idf_build_get_property result name)
  set(${result} "${CONFIG_${name}}" PARENT_SCOPE)
endfunction()

# The options hold for all components, also for those that have registered already.
function(idf_build_set_property name value)
  if(NOT name STREQUAL COMPILE_OPTIONS OR NOT ARGN STREQUAL APPEND)
    message(FATAL_ERROR "The stand-in does not know idf_build_set_property(${ARGV}).")
  endif()
  set_property(TARGET build_properties APPEND PROPERTY INTERFACE_COMPILE_OPTIONS "${value}")
endfunction()

function(add_prebuilt_library name path)
  add_library(${name} STATIC IMPORTED)
  set_target_properties(${name} PROPERTIES IMPORTED_LOCATION "${path}")
endfunction()

# ESP-IDF first runs the component as a script, without its configuration, until it registers.
file(WRITE "${CMAKE_BINARY_DIR}/early.cmake" "
  macro(idf_build_get_property)
  endmacro()
  macro(idf_component_register)
    message(STATUS registered)
    return()
  endmacro()
  include(\"${PACKAGES}/esp-idf/quoring/CMakeLists.txt\")")
execute_process(COMMAND "${CMAKE_COMMAND}" -P "${CMAKE_BINARY_DIR}/early.cmake"
  OUTPUT_VARIABLE early COMMAND_ERROR_IS_FATAL ANY)
if(NOT early MATCHES registered)
  message(FATAL_ERROR "The component does not register before it has a configuration.")
endif()

add_subdirectory("${PACKAGES}/esp-idf/quoring" quoring)
target_link_libraries(app PRIVATE __idf_quoring build_properties)

# Each other component is an archive, from which the linker takes only the files that it misses.
if(COMPONENT)
  add_library(__idf_other STATIC ${COMPONENT})
  target_link_libraries(__idf_other PRIVATE build_properties)
  target_link_libraries(app PRIVATE __idf_other)
endif()

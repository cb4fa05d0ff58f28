# A stand-in for ESP-IDF. Like the real functions, these make an interface library of a component
# without sources, refuse missing files, and import a library for the component's folder only.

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
  else()
    add_library(__idf_quoring INTERFACE)
    target_include_directories(__idf_quoring INTERFACE ${given_INCLUDE_DIRS})
  endif()
  set(COMPONENT_LIB __idf_quoring PARENT_SCOPE)
endfunction()

function(idf_build_get_property result name)
  set(${result} "${CONFIG_${name}}" PARENT_SCOPE)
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
target_link_libraries(app PRIVATE __idf_quoring)

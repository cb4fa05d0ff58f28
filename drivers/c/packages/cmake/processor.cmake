# Finds out which library fits the compiler and its flags.

# Sets `result` to QUORING_TARGET, or else to what `processor.h`, at the path `header`, chooses.
# With QUORING_SMALL, that is the small library of a chip.
function(quoring_choose_target result header)
  if(QUORING_TARGET)
    set(${result} "${QUORING_TARGET}" PARENT_SCOPE)
    return()
  endif()
  set(language C)
  if(NOT CMAKE_C_COMPILER_LOADED)
    set(language CXX)
  endif()
  string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
  set(flags "${CMAKE_${language}_FLAGS} ${CMAKE_${language}_FLAGS_${type}}")
  separate_arguments(flags NATIVE_COMMAND "${CMAKE_${language}_COMPILER_ARG1} ${flags}")
  if(CMAKE_${language}_COMPILER_TARGET)
    list(APPEND flags "--target=${CMAKE_${language}_COMPILER_TARGET}")
  endif()
  # Some projects name their processor in `add_compile_options`.
  get_directory_property(options COMPILE_OPTIONS)
  string(GENEX_STRIP "${options}" options)
  list(FILTER options INCLUDE REGEX "^-m")
  if(QUORING_SMALL)
    list(APPEND options -DQUORING_SMALL)
  endif()
  set(command "${CMAKE_${language}_COMPILER}" ${flags} ${options} -E -P "${header}")
  execute_process(COMMAND ${command} OUTPUT_VARIABLE output ERROR_VARIABLE errors)
  list(JOIN command " " command)
  if(NOT output MATCHES "quoring_target \"([^\"]+)\"")
    message(FATAL_ERROR "Quoring cannot find out the processor, because `${command}` failed. "
      "Correct the flags, or set QUORING_TARGET to a library from Quoring's table of processors.\n"
      "${errors}")
  elseif(CMAKE_MATCH_1 STREQUAL "unnamed")
    message(FATAL_ERROR "Quoring sees no flag for the processor in `${command}`. Put -mcpu into "
      "CMAKE_${language}_FLAGS, or set QUORING_TARGET to a library from Quoring's table of "
      "processors. For an ARM7 or ARM9, set it to one_file.")
  elseif(CMAKE_MATCH_1 STREQUAL "none")
    message(FATAL_ERROR "Quoring does not run on the processor of `${command}`. It needs a "
      "little-endian processor with 32-bit pointers, or Linux on x86-64 or AArch64. If the "
      "firmware is for such a processor, put its flags into CMAKE_${language}_FLAGS.")
  endif()
  set(${result} "${CMAKE_MATCH_1}" PARENT_SCOPE)
endfunction()

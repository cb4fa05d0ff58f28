# Quoring as an ESP-IDF component.

# A library must have no instruction that the chip lacks, and the chip's float ABI. The ESP32-C2 and
# C3 have no atomic instructions. The ESP32-P4 passes floats in registers, so it takes the C file,
# like the Xtensa chips and all that are not known here.
set(library "")
if(CONFIG_IDF_TARGET MATCHES "^esp32(c2|c3)$")
  set(library riscv32imc-unknown-none-elf)
elseif(CONFIG_IDF_TARGET MATCHES "^esp32(c5|c6|c61|h2)$")
  set(library riscv32imac-unknown-none-elf)
elseif(CONFIG_IDF_TARGET STREQUAL "linux")
  set(library @HOST@)
endif()
if(CONFIG_QUORING_SMALL AND library MATCHES "^riscv")
  set(library riscv32imc-unknown-none-elf-small)
endif()

set(sources "")
set(twai ports/esp-idf/esp_twai.c ports/esp-idf/esp_withdrawal.c)
set(folders include)
if(NOT library)
  list(APPEND sources src/quoring.c)
endif()
if(CONFIG_QUORING_CONTROLLER)
  file(GLOB controller "${CMAKE_CURRENT_LIST_DIR}/ports/controller/*.c")
  list(APPEND folders ports/controller)
  list(APPEND sources ${controller})
endif()
if(CONFIG_QUORING_PORT)
  list(APPEND folders ports/common ports/esp-idf testing)
  list(APPEND sources ports/common/quoring_task.c ports/freertos/freertos_kernel.c
    ports/esp-idf/esp_board.c ports/esp-idf/esp_output.c ports/esp-idf/esp_stop.c
    testing/check_port.c testing/check_pair.c)
  if(CONFIG_SOC_TWAI_SUPPORTED AND NOT CONFIG_SOC_TWAI_SUPPORT_FD AND NOT CONFIG_SOC_TWAI_FD_SUPPORTED)
    list(APPEND sources ${twai})
  endif()
  if(CONFIG_SOC_WIFI_SUPPORTED)
    list(APPEND sources ports/esp-idf/esp_radio.c)
  endif()
endif()

# ESP-IDF collects the requirements before it has a configuration.
idf_build_get_property(target IDF_TARGET)
set(requirements "")
if(NOT target STREQUAL "linux")
  set(requirements driver esp_partition esp_timer esp_wifi)
  if("${IDF_VERSION_MAJOR}.${IDF_VERSION_MINOR}" VERSION_GREATER_EQUAL 5.3)
    list(APPEND requirements esp_driver_gpio)
  endif()
endif()
idf_component_register(SRCS ${sources} INCLUDE_DIRS ${folders} PRIV_REQUIRES ${requirements})

if(CONFIG_QUORING_PORT)
  # The legacy TWAI driver warns that it is deprecated, but only it works on all versions.
  set_source_files_properties(${twai} PROPERTIES COMPILE_OPTIONS -Wno-cpp)
  # esp_stop.c switches the output off before these functions, and before the program's own
  # wrappers of them, which get another name for that.
  foreach(function panicHandler xt_unhandled_exception esp_restart_noos esp_light_sleep_start)
    idf_build_set_property(COMPILE_OPTIONS "-D__wrap_${function}=quoring_own_${function}" APPEND)
    target_link_libraries(${COMPONENT_LIB} INTERFACE
      "-Wl,--wrap=${function}" "-Wl,--undefined=quoring_own_${function}")
  endforeach()
  target_link_libraries(${COMPONENT_LIB} INTERFACE
    "-Wl,--undefined=quoring_esp_stop" "${CMAKE_CURRENT_LIST_DIR}/ports/esp-idf/esp_stop.ld")
endif()

if(library)
  add_prebuilt_library(quoring_prebuilt "${CMAKE_CURRENT_LIST_DIR}/lib/${library}/libquoring.a")
  target_link_libraries(${COMPONENT_LIB} INTERFACE quoring_prebuilt)
else()
  # Also in a debug build, which would need much more flash and stack.
  target_compile_options(${COMPONENT_LIB} PRIVATE -Os)
endif()

# A stand-in for Zephyr. Like the real one, it passes headers through `zephyr_interface`, and links
# each library as a whole archive.
add_library(zephyr_interface INTERFACE)

function(zephyr_include_directories)
  target_include_directories(zephyr_interface INTERFACE ${ARGN})
endfunction()

function(zephyr_link_libraries)
  target_link_libraries(zephyr_interface INTERFACE ${ARGN})
endfunction()

function(zephyr_library_import name path)
  add_library(${name} STATIC IMPORTED GLOBAL)
  set_target_properties(${name} PROPERTIES IMPORTED_LOCATION "${path}")
  set_property(GLOBAL APPEND PROPERTY ZEPHYR_LIBS ${name})
endfunction()

macro(zephyr_library_named name)
  set(ZEPHYR_CURRENT_LIBRARY ${name})
  add_library(${name} STATIC)
  target_link_libraries(${name} PUBLIC zephyr_interface)
  set_property(GLOBAL APPEND PROPERTY ZEPHYR_LIBS ${name})
endmacro()

function(zephyr_library_sources)
  target_sources(${ZEPHYR_CURRENT_LIBRARY} PRIVATE ${ARGN})
endfunction()

function(zephyr_library_compile_options option)
  target_compile_options(${ZEPHYR_CURRENT_LIBRARY} PRIVATE ${option})
endfunction()

separate_arguments(OPTIONS)
foreach(option IN LISTS OPTIONS)
  set(CONFIG_${option} y)
endforeach()

add_subdirectory("${PACKAGES}/zephyr/quoring/zephyr" quoring)
if(COMPONENT)
  zephyr_library_named(other)
  zephyr_library_sources(${COMPONENT})
endif()
get_property(libraries GLOBAL PROPERTY ZEPHYR_LIBS)
target_link_libraries(app PRIVATE zephyr_interface -Wl,--whole-archive ${libraries} -Wl,--no-whole-archive)

# Builds the programs `zephyr` and `esp-idf` of `tests/c/ports` with the programs of a release in
# place of their tests. PROGRAMS is the folder of those.
cmake_minimum_required(VERSION 3.18)
project(mocks C)
add_subdirectory(../../c/ports mocks)

foreach(sdk zephyr esp-idf)
  get_target_property(sources ${sdk} SOURCES)
  list(REMOVE_ITEM sources bench.c)
  set_target_properties(${sdk} PROPERTIES SOURCES "${sources}")
  target_sources(${sdk} PRIVATE bench.c "${PROGRAMS}/${sdk}.c")
  # The mock has the entry of the program, and the bench calls this one.
  set_source_files_properties("${PROGRAMS}/${sdk}.c" TARGET_DIRECTORY ${sdk}
    PROPERTIES COMPILE_DEFINITIONS "quoring_main=heater_main;app_main=heater_main")
endforeach()

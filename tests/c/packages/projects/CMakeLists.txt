# A firmware project that gets Quoring in the way that USE names: one of the files beside this one.
# Each of them links Quoring to the target `app`. With an SDK, COMPONENT may name the source of
# another library.
cmake_minimum_required(VERSION 3.20)
project(firmware C)

separate_arguments(SOURCES)
separate_arguments(LINK_FLAGS)
add_executable(app ${SOURCES})
include(${USE}.cmake)
target_link_libraries(app PRIVATE ${LINK_FLAGS})

# Uses the CMake package, twice, as a project with several folders may. PARTS are more targets.
find_package(quoring ${WANTED_VERSION} REQUIRED PATHS "${PACKAGES}/cmake/quoring" NO_DEFAULT_PATH)
find_package(quoring REQUIRED)
target_link_libraries(app PRIVATE quoring::quoring ${PARTS})

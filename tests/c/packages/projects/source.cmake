# Builds Quoring from its source.
include(FetchContent)
FetchContent_Declare(quoring SOURCE_DIR "${ROOT}" SOURCE_SUBDIR drivers/c)
FetchContent_MakeAvailable(quoring)
target_link_libraries(app PRIVATE quoring::quoring)

# Every test program links Catch2's main, compiled once.
find_package(Catch2 2 REQUIRED)
include(Catch)
add_library(kvhost_test_main OBJECT support/catch_main.cpp support/places.cpp)
kvhost_optimize(kvhost_test_main RELEASE -Og DEV -Og)
target_link_libraries(kvhost_test_main PUBLIC Catch2::Catch2)
target_include_directories(kvhost_test_main PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
set_source_files_properties(support/places.cpp PROPERTIES COMPILE_DEFINITIONS
  "KVHOST_SOURCE_DIR=\"${PROJECT_SOURCE_DIR}\";KVHOST_BINARY_DIR=\"${CMAKE_BINARY_DIR}\"")

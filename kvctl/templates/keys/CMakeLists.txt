cmake_minimum_required(VERSION 3.25)
project(@NAME@ LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
find_package(kvhost REQUIRED)

# Makes @NAME@.so.
kvhost_add_plugin(@NAME@ SOURCES src/@IDENTIFIER@.cpp)

enable_testing()
add_executable(@NAME@_test test/@IDENTIFIER@_test.cpp src/@IDENTIFIER@.cpp)
target_link_libraries(@NAME@_test PRIVATE kvhost::sdk)
add_test(NAME @NAME@ COMMAND @NAME@_test)
# The conformance checks load a key, so they need options.
file(WRITE ${PROJECT_BINARY_DIR}/options.toml "current = \"${PROJECT_SOURCE_DIR}/test/sample.key\"\n")
kvhost_validate_plugin(@NAME@ --options ${PROJECT_BINARY_DIR}/options.toml)

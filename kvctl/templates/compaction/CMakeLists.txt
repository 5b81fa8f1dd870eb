cmake_minimum_required(VERSION 3.25)
project(@NAME@ LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
find_package(kvhost REQUIRED)

# Makes @NAME@.so.
kvhost_add_plugin(@NAME@ SOURCES src/plugin.cpp)

enable_testing()
add_executable(@NAME@_test test/@IDENTIFIER@_test.cpp src/plugin.cpp)
target_link_libraries(@NAME@_test PRIVATE kvhost::sdk)
add_test(NAME @NAME@ COMMAND @NAME@_test)
# What every plugin of its kind has to stand: `kvctl plugin validate @NAME@.so`.
kvhost_validate_plugin(@NAME@)

# `cmake --build build --target compare` measures the policy beside these others.
kvhost_compare_policy(@NAME@ leveled tiered lazy-leveled time-window)

cmake_minimum_required(VERSION 3.25)
project(json-only LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
find_package(kvhost REQUIRED)
# Boost.JSON is compiled from its headers.
find_package(Boost 1.81 REQUIRED CONFIG)
kvhost_add_plugin(json-only SOURCES json_only.cpp LIBRARIES Boost::headers)

enable_testing()
add_executable(json-only_test test.cpp json_only.cpp)
target_link_libraries(json-only_test PRIVATE kvhost::sdk Boost::headers)
add_test(NAME json-only COMMAND json-only_test)
kvhost_validate_plugin(json-only)

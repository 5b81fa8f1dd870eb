cmake_minimum_required(VERSION 3.25)
project(write-once LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
find_package(kvhost REQUIRED)
kvhost_add_plugin(write-once SOURCES write_once.cpp)

enable_testing()
add_executable(write-once_test test.cpp write_once.cpp)
target_link_libraries(write-once_test PRIVATE kvhost::sdk)
add_test(NAME write-once COMMAND write-once_test)
kvhost_validate_plugin(write-once)

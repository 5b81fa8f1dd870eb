cmake_minimum_required(VERSION 3.25)
project(inventory LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
find_package(kvhost REQUIRED COMPONENTS engine)
add_executable(inventory main.cpp)
target_link_libraries(inventory PRIVATE kvhost::engine)

enable_testing()
add_test(NAME inventory COMMAND inventory ${CMAKE_CURRENT_BINARY_DIR}/data)
set_tests_properties(inventory PROPERTIES PASS_REGULAR_EXPRESSION "stock/apples = 12\nstock/pears = 4\n")

cmake_minimum_required(VERSION 3.25)
project(mirror LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
find_package(kvhost REQUIRED COMPONENTS client)
add_executable(mirror main.cpp)
target_link_libraries(mirror PRIVATE kvhost::client)

# It needs a running node: mirror 127.0.0.1:9090 config/

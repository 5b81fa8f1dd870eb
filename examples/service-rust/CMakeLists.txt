# `cargo build --release` is all that the plugin needs. This file adds it to the examples' tests.
cmake_minimum_required(VERSION 3.25)
project(key-count LANGUAGES CXX)

find_package(kvhost REQUIRED COMPONENTS sdk)
find_program(CARGO cargo)
if(NOT CARGO)
  message(STATUS "key-count: left out, because cargo is not installed")
  return()
endif()
add_custom_target(key-count ALL
  COMMAND ${CARGO} build --release --offline --locked --manifest-path ${CMAKE_CURRENT_SOURCE_DIR}/Cargo.toml
    --target-dir ${CMAKE_CURRENT_BINARY_DIR})

enable_testing()
add_test(NAME "key-count: validate"
  COMMAND ${KVHOST_KVCTL} plugin validate ${CMAKE_CURRENT_BINARY_DIR}/release/libkey_count.so)

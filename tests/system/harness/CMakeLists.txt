# The Python tests pass their histories to this checker of linearizability.
add_executable(kvhost_check_history check_history.cpp)
target_include_directories(kvhost_check_history PRIVATE ${PROJECT_SOURCE_DIR}/tests)
set_target_properties(kvhost_check_history PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})

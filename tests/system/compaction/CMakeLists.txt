# `kvctl compaction compare`: its results, its isolation of policies, and its agreement with a node.
kvhost_add_python_tests(ALONE "prediction_test.AllWorkloads")
if(TARGET kvhost_kvctl)
  add_executable(kvhost_play_workload play_workload.cpp)
  target_link_libraries(kvhost_play_workload PRIVATE kvhost_kvctl kvhost::core kvhost_warnings)
  set_target_properties(kvhost_play_workload PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
endif()

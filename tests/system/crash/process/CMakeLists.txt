# What only a whole machine can show: power cuts, failing syncs, full disks, a memory limit. Where the
# machine does not allow it the tests say SKIPPED, and ctest shows them as such.
if(TARGET kvhost_core AND TARGET kill_loop_child)
  add_executable(memory_child memory_child.cpp)
  target_link_libraries(memory_child PRIVATE kvhost::core kvhost_warnings)
  set_target_properties(memory_child PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  kvhost_add_test(test_process FOLDERS cases LIBRARIES kvhost_test_support LABELS process)
  add_dependencies(test_process kill_loop_child memory_child)
endif()

if(TARGET kvhost_core)
  add_executable(kill_loop_child kill_loop_child.cpp)
  target_link_libraries(kill_loop_child PRIVATE kvhost::core kvhost_warnings)
  set_target_properties(kill_loop_child PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  kvhost_add_test(test_kill_loop FOLDERS kill_loop LIBRARIES kvhost_test_support LABELS crash)
  add_dependencies(test_kill_loop kill_loop_child)
endif()

if(TARGET kvhost_host)
  kvhost_add_test(test_host_plugin FOLDERS . LIBRARIES kvhost::host kvhost_test_support
    APART manifest_test.cpp)
  target_include_directories(test_host_plugin PRIVATE ${PROJECT_SOURCE_DIR}/host/src)
  add_dependencies(test_host_plugin kvhost_test_plugins)
endif()

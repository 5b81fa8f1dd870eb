if(TARGET kvhost_core)
  kvhost_add_test(test_memtable FOLDERS . LIBRARIES kvhost::core)
  target_include_directories(test_memtable PRIVATE ${PROJECT_SOURCE_DIR}/core/src)
endif()

if(TARGET kvhost_test_support)
  kvhost_add_test(test_file FOLDERS . LIBRARIES kvhost_test_support
    APART fault_file_system_test.cpp)
  target_link_options(test_file PRIVATE LINKER:--wrap=sync_file_range,--wrap=syncfs,--wrap=fstatfs)
endif()

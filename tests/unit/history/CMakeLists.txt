if(TARGET kvhost_test_support)
  kvhost_add_test(test_history FOLDERS . LIBRARIES kvhost_test_support)
endif()

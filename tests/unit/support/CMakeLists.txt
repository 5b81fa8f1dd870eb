if(TARGET kvhost_support)
  kvhost_add_test(test_support FOLDERS . LIBRARIES kvhost::support)
endif()

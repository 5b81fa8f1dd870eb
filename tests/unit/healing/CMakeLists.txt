if(TARGET kvhost_health)
  kvhost_add_test(test_health FOLDERS . LIBRARIES kvhost::health kvhost_test_support)
endif()

if(TARGET kvhost_test_support)
  kvhost_add_test(test_encryption FOLDERS . LIBRARIES kvhost_test_support LABELS engine)
endif()

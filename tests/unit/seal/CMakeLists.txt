if(TARGET kvhost_store)
  kvhost_add_test(test_seal FOLDERS . LIBRARIES kvhost::store kvhost_test_support)
endif()

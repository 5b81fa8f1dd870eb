if(TARGET kvhost_datadir)
  kvhost_add_test(test_datadir FOLDERS . LIBRARIES kvhost::datadir kvhost_test_support)
endif()

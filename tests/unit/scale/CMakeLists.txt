if(TARGET kvhost_core AND TARGET kvhost_test_support)
  kvhost_add_test(test_scale CPU_BOUND FOLDERS . LIBRARIES kvhost_test_support LABELS engine)
endif()

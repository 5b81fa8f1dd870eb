if(TARGET kvhost_core AND TARGET kvhost_test_support)
  kvhost_add_test(test_engine FOLDERS . LIBRARIES kvhost_test_support LABELS engine
    APART every_call_test.cpp failures_test.cpp warm_cache_test.cpp)
endif()

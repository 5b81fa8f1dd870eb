if(TARGET kvhost_sharding)
  kvhost_add_test(test_sharding CPU_BOUND FOLDERS . LIBRARIES kvhost_sharding)
endif()

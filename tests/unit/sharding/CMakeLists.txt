if(TARGET kvhost_sharding)
  kvhost_add_test(test_sharding FOLDERS . LIBRARIES kvhost_sharding)
endif()

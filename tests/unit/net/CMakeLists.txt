if(TARGET kvhost_net)
  kvhost_add_test(test_net FOLDERS . LIBRARIES kvhost::net Threads::Threads)
  target_include_directories(test_net PRIVATE ${PROJECT_SOURCE_DIR}/net/src)
endif()

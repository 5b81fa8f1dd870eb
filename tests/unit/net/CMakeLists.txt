if(TARGET kvhost_net)
  kvhost_add_test(test_net FOLDERS . LIBRARIES kvhost::net Threads::Threads)
endif()

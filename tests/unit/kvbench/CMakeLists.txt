if(TARGET kvbench_server)
  kvhost_add_test(kvbench_test FOLDERS . LIBRARIES kvbench_server kvhost_tcp_wire)
endif()

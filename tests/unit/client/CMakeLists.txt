if(TARGET kvhost_client AND TARGET kvhost_tcp_server)
  kvhost_add_test(client_test FOLDERS . LIBRARIES kvhost_client kvhost_tcp_server kvhost::net)
  target_include_directories(client_test PRIVATE ${PROJECT_SOURCE_DIR}/client/src)
endif()

if(TARGET kvhost_client AND TARGET kvhost_tcp_server)
  kvhost_add_test(client_test FOLDERS . LIBRARIES kvhost_client kvhost_tcp_server kvhost::net)
endif()

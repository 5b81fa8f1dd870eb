if(TARGET kvhost_etcd_server)
  kvhost_add_test(transport_etcd_test FOLDERS . LIBRARIES kvhost_etcd_server)
endif()

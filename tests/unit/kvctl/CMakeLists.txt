if(TARGET kvhost_kvctl AND TARGET kvhost_tcp_server)
  kvhost_add_test(kvctl_test FOLDERS . LIBRARIES kvhost_kvctl kvhost::conformance kvhost_tcp_server kvhost::net kvhost::core
    kvhost::encryption kvhost_test_support
    APART stopped_node_test.cpp)
  if(TARGET key-file AND TARGET leveled)
    add_dependencies(kvctl_test key-file leveled)
  endif()
  target_include_directories(kvctl_test PRIVATE ${PROJECT_SOURCE_DIR}/plugins/services/backup)
  if(KVHOST_SANITIZED)
    set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_LIST_DIR}/Serial.cmake)
  endif()
endif()

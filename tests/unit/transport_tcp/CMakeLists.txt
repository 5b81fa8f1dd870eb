if(TARGET kvhost_tcp_server)
  kvhost_add_test(transport_tcp_test FOLDERS . LIBRARIES kvhost_tcp_server kvhost::net)
  # The fuzz targets as ordinary code: the tests replay their corpus through them.
  if(TARGET transport_tcp_test)
    target_sources(transport_tcp_test PRIVATE ${PROJECT_SOURCE_DIR}/tests/fuzz/tcp_session_fuzz.cpp)
  endif()
  # A program of its own: it replaces operator new.
  kvhost_add_test(transport_tcp_memory_test FOLDERS memory LIBRARIES kvhost_tcp_server kvhost::net)
endif()

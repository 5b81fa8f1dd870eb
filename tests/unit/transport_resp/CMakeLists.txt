if(TARGET kvhost_resp_server)
  kvhost_add_test(transport_resp_test FOLDERS . LIBRARIES kvhost_resp_server kvhost::net
    APART socket_test.cpp)
  # A program of its own: it replaces operator new.
  kvhost_add_test(transport_resp_memory_test FOLDERS memory LIBRARIES kvhost_resp_server kvhost::net
    APART memory/held_memory_test.cpp)
  target_sources(transport_resp_memory_test PRIVATE
    ${CMAKE_CURRENT_LIST_DIR}/../transport_tcp/memory/refused_memory.cpp)
endif()

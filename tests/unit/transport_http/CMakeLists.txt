if(TARGET transport_http)
  kvhost_add_test(test_transport_http FOLDERS . LIBRARIES transport_http kvhost::net)
  target_sources(test_transport_http PRIVATE ${CMAKE_CURRENT_LIST_DIR}/../../fuzz/http_session_fuzz.cpp)
  # A program of its own: it replaces operator new.
  kvhost_add_test(test_transport_http_memory FOLDERS memory LIBRARIES transport_http kvhost::net)
  target_sources(test_transport_http_memory PRIVATE
    ${CMAKE_CURRENT_LIST_DIR}/../transport_tcp/memory/refused_memory.cpp)
endif()

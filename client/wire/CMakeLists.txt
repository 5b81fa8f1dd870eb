# The protocol's bytes, shared by the plugin and the client library. No sockets.
add_library(kvhost_tcp_wire STATIC
  frame.cpp handshake.cpp reply_decoder.cpp reply_encoder.cpp request_decoder.cpp
  request_encoder.cpp)
kvhost_unity(kvhost_tcp_wire)
kvhost_optimize(kvhost_tcp_wire RELEASE -O3)
target_include_directories(kvhost_tcp_wire PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_link_libraries(kvhost_tcp_wire PUBLIC kvhost::sdk PRIVATE kvhost_warnings)

find_package(Boost 1.81 REQUIRED COMPONENTS json)

# Everything but the entry function, so that tests serve in process.
add_library(kvhost_tcp_server STATIC
  connection.cpp request_runner.cpp session.cpp store_call.cpp tcp_metrics.cpp
  tcp_transport.cpp watch_table.cpp)
kvhost_unity(kvhost_tcp_server)
kvhost_optimize(kvhost_tcp_server RELEASE -O3)
target_include_directories(kvhost_tcp_server PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
# One library's unique symbols must not tie it to another's (see kvhost_add_plugin).
target_compile_options(kvhost_tcp_server PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_tcp_server
  PUBLIC kvhost::sdk kvhost_tcp_wire Threads::Threads PRIVATE Boost::json kvhost_warnings)

kvhost_add_plugin(transport-tcp SOURCES plugin.cpp LIBRARIES kvhost_tcp_server kvhost_warnings)

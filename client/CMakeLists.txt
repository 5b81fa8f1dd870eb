add_subdirectory(wire)

# The C++ client of the TCP protocol. The archive also holds the codec's objects, so that an
# installed kvhost::client is one file that needs only the SDK's headers.
add_library(kvhost_client STATIC
  src/async_router.cpp src/channel.cpp src/client.cpp src/client_impl.cpp src/client_ranges.cpp
  src/client_routing.cpp src/cursor.cpp src/cursor_merge.cpp src/shard_routes.cpp src/endpoints.cpp
  src/replies.cpp src/socket.cpp src/tls_link.cpp src/watch.cpp src/write_batch.cpp
  src/channel_health.cpp src/client_leases.cpp src/kept_lease.cpp src/lock.cpp
  $<TARGET_OBJECTS:kvhost_tcp_wire> $<TARGET_OBJECTS:kvhost_tls>)
# An object of its own, so that a program without TLS does not need OpenSSL.
kvhost_unity(kvhost_client APART src/tls_link.cpp)
add_library(kvhost::client ALIAS kvhost_client)
set_target_properties(kvhost_client PROPERTIES EXPORT_NAME client)
target_include_directories(kvhost_client
  PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
  PRIVATE src)
target_link_libraries(kvhost_client PUBLIC kvhost::sdk Threads::Threads
  PRIVATE $<BUILD_INTERFACE:kvhost_tcp_wire> $<BUILD_INTERFACE:kvhost_warnings>
    $<BUILD_INTERFACE:kvhost_tls> $<INSTALL_INTERFACE:$<TARGET_NAME_IF_EXISTS:OpenSSL::SSL>>)

install(TARGETS kvhost_client EXPORT kvhost-targets ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR}
  COMPONENT sdk)
install(DIRECTORY include/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT sdk)

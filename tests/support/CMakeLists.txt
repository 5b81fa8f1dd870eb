# File systems that crash, record and fail: for every test of the core and what stands on it.
if(NOT TARGET kvhost_core)
  return()
endif()
if(NOT TARGET kvhost_encryption)
  message(FATAL_ERROR "The tests need OpenSSL 3 (on Debian: libssl-dev), or set KVHOST_BUILD_TESTS to OFF.")
endif()
file(GLOB KVHOST_TEST_SUPPORT_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_file_system.cpp
  ${CMAKE_CURRENT_SOURCE_DIR}/memory_tree.cpp ${CMAKE_CURRENT_SOURCE_DIR}/temporary_directory.cpp)
add_library(kvhost_test_support STATIC ${KVHOST_TEST_SUPPORT_SOURCES})
kvhost_unity(kvhost_test_support)
kvhost_optimize(kvhost_test_support RELEASE -O1)
target_include_directories(kvhost_test_support
  PUBLIC ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/core/src)
target_link_libraries(kvhost_test_support PUBLIC kvhost::core kvhost::encryption
  PRIVATE kvhost_warnings)

# Nodes and clusters as processes.
if(TARGET kvhost AND TARGET kvhost_client)
  add_library(kvhost_test_nodes STATIC node_process.cpp process_cluster.cpp)
  kvhost_optimize(kvhost_test_nodes RELEASE -Og DEV -Og)
  target_link_libraries(kvhost_test_nodes
    PUBLIC kvhost_test_support kvhost::client PRIVATE Catch2::Catch2 kvhost_warnings)
endif()

if(KVHOST_GO_ENVIRONMENT AND EXISTS /usr/share/gocode/src/gopkg.in/redis.v5)
  set(go_source ${CMAKE_CURRENT_SOURCE_DIR}/sentinel_clients/writer.go)
  add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/sentinel_writer
    DEPENDS ${go_source} $<TARGET_NAME_IF_EXISTS:kvhost_raft_core> VERBATIM
    COMMAND ${KVHOST_GO_ENVIRONMENT} ${KVHOST_GO} build -trimpath -buildmode=pie "-ldflags=-s -w"
      -o ${CMAKE_CURRENT_BINARY_DIR}/sentinel_writer ${go_source})
  add_custom_target(kvhost_sentinel_writer ALL DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/sentinel_writer)
endif()

# etcd's Go client. With these flags it shares the raft plugin's packages in Go's cache.
if(TARGET transport-etcd AND KVHOST_GO_ENVIRONMENT)
  file(GLOB go_sources CONFIGURE_DEPENDS etcd_client/*.go)
  add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/etcd_client
    DEPENDS ${go_sources} $<TARGET_NAME_IF_EXISTS:kvhost_raft_core> VERBATIM
    COMMAND ${KVHOST_GO_ENVIRONMENT} ${KVHOST_GO} build -trimpath -buildmode=pie "-ldflags=-s -w"
      -o ${CMAKE_CURRENT_BINARY_DIR}/etcd_client ${go_sources})
  add_custom_target(kvhost_etcd_client ALL DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/etcd_client)
endif()

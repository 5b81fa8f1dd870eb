# The core is Go on etcd's packages, built offline from what the distribution installs. Where that is
# missing, this plugin is left out; under TSan too, which knows nothing of Go's threads.
find_program(KVHOST_GO go)
find_path(KVHOST_GO_ETCD go.etcd.io/etcd/raft/tracker/tracker.go PATHS /usr/share/gocode/src NO_DEFAULT_PATH)
if(NOT KVHOST_GO OR NOT KVHOST_GO_ETCD)
  kvhost_leave_out(replication-raft "Go or the sources of etcd 3.4 or 3.5 are missing \
(apt-get install golang-go golang-etcd-server-dev)")
  return()
endif()
# The tests' Go clients are built with this too, so it is set even if TSan leaves the plugin out.
cmake_path(GET KVHOST_GO_ETCD PARENT_PATH go_path)
set(KVHOST_GO_ENVIRONMENT
  ${CMAKE_COMMAND} -E env CGO_ENABLED=1 CC=${CMAKE_C_COMPILER} KVHOST_GOCODE=${go_path}
  GOCACHE=${CMAKE_BINARY_DIR}/go-cache ${PROJECT_SOURCE_DIR}/scripts/with-go)
set(KVHOST_GO_ENVIRONMENT ${KVHOST_GO_ENVIRONMENT} CACHE INTERNAL "how go is run")
if(KVHOST_SANITIZE MATCHES "thread")
  kvhost_leave_out(replication-raft "the thread sanitizer does not support Go")
  return()
endif()
find_package(Boost 1.81 REQUIRED COMPONENTS json)

file(GLOB_RECURSE go_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/core/src/*.go)

# Not *.so: the host takes every such file in a plugin directory for a plugin.
set(core_name replication-raft-core.so.1)
set(core_folder ${CMAKE_CURRENT_BINARY_DIR})
if(KVHOST_PLUGIN_OUTPUT_DIRECTORY)
  set(core_folder ${KVHOST_PLUGIN_OUTPUT_DIRECTORY})
endif()
add_custom_command(OUTPUT ${core_folder}/${core_name}
  COMMAND ${KVHOST_GO_ENVIRONMENT} ${KVHOST_GO} build -trimpath -ldflags=-w
    -buildmode=c-shared -o ${CMAKE_CURRENT_BINARY_DIR}/core.so kvhost/raftcore
  COMMAND ${CMAKE_COMMAND} -E make_directory ${core_folder}
  COMMAND ${CMAKE_COMMAND} -E copy ${CMAKE_CURRENT_BINARY_DIR}/core.so ${core_folder}/${core_name}
  DEPENDS ${go_sources} ${CMAKE_CURRENT_SOURCE_DIR}/raft_core.h
  COMMENT "Building the raft core (Go)" VERBATIM)
add_custom_target(kvhost_raft_core DEPENDS ${core_folder}/${core_name})

add_library(kvhost_raft STATIC
  core_host.cpp go_core.cpp pending_proposals.cpp pending_reads.cpp raft_options.cpp
  raft_strategy.cpp core_view.cpp)
kvhost_unity(kvhost_raft)
target_include_directories(kvhost_raft PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_options(kvhost_raft PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_raft
  PUBLIC kvhost::sdk Boost::json ${CMAKE_DL_LIBS} PRIVATE kvhost_warnings)

kvhost_add_plugin(replication-raft SOURCES plugin.cpp LIBRARIES kvhost_raft kvhost_warnings)
add_dependencies(replication-raft kvhost_raft_core)
install(FILES ${core_folder}/${core_name} DESTINATION lib/kvhost/plugins)
# CMake strips only the files that it has linked itself.
install(CODE "if(CMAKE_INSTALL_DO_STRIP)
  execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND \"${CMAKE_STRIP}\"
    \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/kvhost/plugins/${core_name}\")
endif()")

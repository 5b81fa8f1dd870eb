# The messages are generated from the .proto files that the distribution installs.
option(KVHOST_BUILD_ETCD "Build the transport etcd, which scripts/run builds only on demand" ON)
if(NOT KVHOST_BUILD_ETCD)
  kvhost_leave_out(transport-etcd "KVHOST_BUILD_ETCD is off")
  return()
endif()
find_package(PkgConfig REQUIRED)
pkg_check_modules(KVHOST_ETCD_LIBRARIES QUIET IMPORTED_TARGET GLOBAL libnghttp2 protobuf)
find_program(KVHOST_PROTOC protoc)
find_path(KVHOST_ETCD_SOURCES NAMES api/etcdserverpb/rpc.proto etcdserver/etcdserverpb/rpc.proto
  PATHS /usr/share/gocode/src/go.etcd.io/etcd NO_DEFAULT_PATH)
if(NOT KVHOST_ETCD_LIBRARIES_FOUND OR NOT KVHOST_PROTOC OR NOT KVHOST_ETCD_SOURCES)
  kvhost_leave_out(transport-etcd "nghttp2, protobuf or etcd's sources are missing \
(apt-get install libnghttp2-dev libprotobuf-dev protobuf-compiler golang-etcd-server-dev)")
  return()
endif()
find_package(Boost 1.81 REQUIRED COMPONENTS json)

# Generated now instead of during the build, so that clang-tidy and editors find the headers.
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS proto/generate proto/additions.proto)
execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND
  ${CMAKE_CURRENT_SOURCE_DIR}/proto/generate ${KVHOST_PROTOC} ${KVHOST_ETCD_SOURCES} ${generated})

add_library(kvhost_etcd_messages STATIC ${generated}/messages.cpp)
kvhost_optimize(kvhost_etcd_messages RELEASE -O2 DEV -Og)
target_include_directories(kvhost_etcd_messages SYSTEM PUBLIC ${generated})
target_compile_options(kvhost_etcd_messages PUBLIC $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_etcd_messages PUBLIC PkgConfig::KVHOST_ETCD_LIBRARIES)

# Everything but the entry function, so that tests use the classes themselves.
file(GLOB sources CONFIGURE_DEPENDS api/*.cpp http/*.cpp rpc/*.cpp server/*.cpp)
add_library(kvhost_etcd_server STATIC ${sources})
kvhost_unity(kvhost_etcd_server BY_FOLDER)
kvhost_optimize(kvhost_etcd_server RELEASE -O2 DEV -Og)
# Clang 14 cannot compile coroutines with this check of UndefinedBehaviorSanitizer (LLVM bug 49689).
target_compile_options(kvhost_etcd_server PUBLIC $<$<CXX_COMPILER_ID:Clang>:-fno-sanitize=function>)
target_include_directories(kvhost_etcd_server PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(kvhost_etcd_server
  PUBLIC kvhost::sdk kvhost_etcd_messages Boost::json Threads::Threads PRIVATE kvhost_warnings)

kvhost_add_plugin(transport-etcd SOURCES plugin.cpp LIBRARIES kvhost_etcd_server kvhost_warnings)

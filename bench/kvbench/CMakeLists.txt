# One worker program per engine: the same driver code, another adapter. kvbench runs them in turn.
#   -DKVBENCH_ROCKSDB=PREFIX adds a RocksDB of your own build (include/ and librocksdb.a or .so in it)
find_package(Boost 1.81 REQUIRED COMPONENTS program_options json)

# The load on running servers, `kvbench server`.
add_library(kvbench_server STATIC server/connect.cpp server/endpoint.cpp server/http_codec.cpp
  server/lane.cpp server/load.cpp server/request_source.cpp server/resp_codec.cpp
  server/server_main.cpp server/server_options.cpp server/server_report.cpp server/stream_link.cpp
  server/frame_codec.cpp server/tcp_link.cpp)
kvhost_unity(kvbench_server)
target_include_directories(kvbench_server PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(kvbench_server
  PUBLIC kvhost::client kvhost::support Boost::headers Boost::json Threads::Threads
  PRIVATE Boost::program_options kvhost_tcp_wire kvhost_warnings)

add_executable(kvbench main.cpp profile.cpp calibration.cpp worker_process.cpp report.cpp plot.cpp
  memory_group.cpp engines.cpp rounds.cpp)
kvhost_unity(kvbench)
target_link_libraries(kvbench PRIVATE kvbench_server Boost::program_options)

# Every engine gets the allocator that the node runs with. The linker drops it as unneeded if a
# peer's libstdc++ comes before it.
add_library(kvbench_driver OBJECT data_set.cpp worker_main.cpp workload.cpp)
target_link_libraries(kvbench_driver PUBLIC kvhost::support Boost::json Threads::Threads)
function(kvbench_worker name adapter)
  add_executable(kvbench_worker_${name} ${adapter})
  target_link_libraries(kvbench_worker_${name} PRIVATE kvbench_driver ${KVHOST_ALLOCATOR} ${ARGN})
  add_executable(kvbench_records_${name} EXCLUDE_FROM_ALL records_main.cpp ${adapter})
  target_link_libraries(kvbench_records_${name} PRIVATE ${KVHOST_ALLOCATOR} ${ARGN})
  add_executable(kvbench_scale_${name} EXCLUDE_FROM_ALL scale_main.cpp ${adapter})
  target_link_libraries(kvbench_scale_${name} PRIVATE ${KVHOST_ALLOCATOR} ${ARGN})
endfunction()

kvbench_worker(kvhost kvhost_database.cpp kvhost::encryption)
# The tests run both programs.
add_dependencies(kvbench_worker_kvhost kvbench_scale_kvhost)

if(NOT KVHOST_BUILD_BENCH)
  return()
endif()

set(KVBENCH_ROCKSDB_NEWEST "" CACHE PATH "Prefix of the newest RocksDB, as a shared library with its dependencies")
if(KVBENCH_ROCKSDB_NEWEST)
  kvbench_worker(rocksdb_newest rocksdb_database.cpp ${KVBENCH_ROCKSDB_NEWEST}/lib/librocksdb.so
    ${KVBENCH_ROCKSDB_NEWEST}/lib/libstdc++.so.6)
  foreach(kind worker records scale)
    target_include_directories(kvbench_${kind}_rocksdb_newest
      BEFORE PRIVATE ${KVBENCH_ROCKSDB_NEWEST}/include)
  endforeach()
endif()
set(KVBENCH_ROCKSDB "" CACHE PATH "Prefix of a RocksDB built for release")
if(KVBENCH_ROCKSDB)
  find_library(ROCKSDB_RELEASE rocksdb PATHS ${KVBENCH_ROCKSDB}/lib NO_DEFAULT_PATH NO_CACHE REQUIRED)
  kvbench_worker(rocksdb_release rocksdb_database.cpp ${ROCKSDB_RELEASE} lz4 zstd snappy z bz2 gflags
    jemalloc)
  foreach(kind worker records scale)
    target_include_directories(kvbench_${kind}_rocksdb_release
      BEFORE PRIVATE ${KVBENCH_ROCKSDB}/include)
  endforeach()
endif()

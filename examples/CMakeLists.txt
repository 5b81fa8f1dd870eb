# All examples at once; each folder is a project of its own, too. Against an installed kvhost:
#   cmake -S examples -B build -DCMAKE_PREFIX_PATH=… && cmake --build build && ctest --test-dir build
cmake_minimum_required(VERSION 3.25)
project(kvhost-examples LANGUAGES C CXX)
enable_testing()
foreach(example compaction-flat-c transport-finger replication-journaled exporter-statsd service-rust
    filter-json filter-write-once engine-embedded client-mirror)
  add_subdirectory(${example})
endforeach()

# Small measurements behind the decisions in docs/decisions. Not tests: nothing depends on them.
find_package(Boost 1.81 REQUIRED)

function(kvhost_experiments)
  cmake_parse_arguments(PARSE_ARGV 0 given "" "" LINK)
  foreach(name IN LISTS given_UNPARSED_ARGUMENTS)
    add_executable(bench_${name} ${name}.cpp)
    target_include_directories(bench_${name} PRIVATE .. ${PROJECT_SOURCE_DIR}/core/src)
    target_link_libraries(bench_${name} PRIVATE ${given_LINK} kvhost_warnings)
  endforeach()
endfunction()

kvhost_experiments(log_append log_sync table_write)
kvhost_experiments(resp_null LINK kvhost::sdk)
kvhost_experiments(block_search checksum engine_smoke fence_search filter_probe hot_key memtable_index
  run_merge LINK kvhost::core)
kvhost_experiments(cache_hit LINK kvhost::core Boost::headers)

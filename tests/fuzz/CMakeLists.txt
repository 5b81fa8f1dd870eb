# A target per decoder of bytes that come from outside: NAME_fuzz.cpp. In every build its corpus is
# replayed by a plain program; with KVHOST_FUZZ (preset fuzz, clang) libFuzzer drives it: scripts/fuzz.
set(replayed ${PROJECT_SOURCE_DIR}/tests/data)

# kvhost_fuzz_target(NAME TARGET library [CORPUS folder or file…] [INCLUDES folder…]
#                    [LIBRARIES library…])
function(kvhost_fuzz_target name)
  cmake_parse_arguments(FUZZ "" "TARGET" "CORPUS;INCLUDES;LIBRARIES" ${ARGN})
  # tests/support comes later in the alphabet: it is there where the core is.
  string(REPLACE kvhost_test_support kvhost_core needed ${FUZZ_TARGET})
  if(NOT TARGET ${needed} OR NOT EXISTS ${CMAKE_CURRENT_LIST_DIR}/${name}_fuzz.cpp)
    kvhost_add_skipped_test("fuzz: ${name} replays its corpus" "this build has no ${needed}")
    return()
  endif()
  set(program fuzz_${name})
  add_executable(${program} ${name}_fuzz.cpp)
  if(KVHOST_FUZZ)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer)
  else()
    target_sources(${program} PRIVATE replay_main.cpp)
    add_test(NAME "fuzz: ${name} replays its corpus" COMMAND ${program} ${FUZZ_CORPUS})
    set_tests_properties("fuzz: ${name} replays its corpus" PROPERTIES LABELS fuzz TIMEOUT 300)
  endif()
  target_include_directories(${program} PRIVATE ${PROJECT_SOURCE_DIR}/tests ${FUZZ_INCLUDES})
  target_link_libraries(${program} PRIVATE kvhost_warnings ${FUZZ_TARGET} ${FUZZ_LIBRARIES})
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
  set_property(GLOBAL APPEND PROPERTY KVHOST_FUZZ_PROGRAMS ${program})
  # What scripts/fuzz begins from.
  list(JOIN FUZZ_CORPUS "\n" seeds)
  file(WRITE ${CMAKE_BINARY_DIR}/fuzz/${name}.seeds "${seeds}\n")
endfunction()

kvhost_fuzz_target(log_reader TARGET kvhost_test_support CORPUS ${replayed}/log/corpus ${replayed}/log/v1
  ${replayed}/fixtures/v2-encrypted/killed/wal)
kvhost_fuzz_target(history TARGET kvhost_test_support CORPUS ${replayed}/history/v1 ${replayed}/fuzz/history
  ${replayed}/history/v1-encrypted)
kvhost_fuzz_target(sstable TARGET kvhost_test_support CORPUS ${replayed}/sstable ${replayed}/fuzz/sstable)
kvhost_fuzz_target(manifest TARGET kvhost_test_support CORPUS ${replayed}/version ${replayed}/fuzz/manifest)
kvhost_fuzz_target(batch TARGET kvhost_test_support CORPUS ${replayed}/fuzz/batch)
kvhost_fuzz_target(backup_info TARGET kvhost_test_support CORPUS ${replayed}/fuzz/backup_info)
kvhost_fuzz_target(config TARGET kvhost_host CORPUS ${PROJECT_SOURCE_DIR}/host/src/config/default_config.toml
  ${replayed}/fuzz/config INCLUDES ${PROJECT_SOURCE_DIR}/host/src)
kvhost_fuzz_target(plugin_manifest TARGET kvhost_host CORPUS ${replayed}/fuzz/plugin_manifest
  INCLUDES ${PROJECT_SOURCE_DIR}/host/src)
kvhost_fuzz_target(http_session TARGET transport_http CORPUS ${replayed}/http/corpus)
kvhost_fuzz_target(tcp_session TARGET kvhost_tcp_server CORPUS ${replayed}/fuzz/tcp_session)
kvhost_fuzz_target(resp_parser TARGET kvhost_resp_server CORPUS ${replayed}/fuzz/resp_parser)
kvhost_fuzz_target(etcd_wire TARGET kvhost_etcd_server CORPUS ${replayed}/fuzz/etcd_wire)
kvhost_fuzz_target(users_file TARGET kvhost_users_file CORPUS ${replayed}/users)
kvhost_fuzz_target(jwt TARGET kvhost_jwt CORPUS ${replayed}/fuzz/jwt)
kvhost_fuzz_target(proxy_header TARGET kvhost_net CORPUS ${replayed}/fuzz/proxy_header
  INCLUDES ${PROJECT_SOURCE_DIR}/lib/net/src)
kvhost_fuzz_target(forwarded_address TARGET transport_http LIBRARIES kvhost_net
  CORPUS ${replayed}/fuzz/forwarded_address)
kvhost_fuzz_target(member_report TARGET kvhost_health LIBRARIES kvhost_test_support
  CORPUS ${replayed}/fuzz/member_report)
kvhost_fuzz_target(healing TARGET kvhost_health LIBRARIES kvhost_test_support
  CORPUS ${replayed}/pulse/HEALING)
kvhost_fuzz_target(pulse TARGET kvhost_health LIBRARIES kvhost_test_support
  CORPUS ${replayed}/pulse/PULSE ${replayed}/fuzz/pulse)
kvhost_fuzz_target(rejoin TARGET kvhost_health LIBRARIES kvhost_test_support
  CORPUS ${replayed}/pulse/REJOIN ${replayed}/fuzz/rejoin)

get_property(programs GLOBAL PROPERTY KVHOST_FUZZ_PROGRAMS)
add_custom_target(kvhost_fuzz_programs DEPENDS ${programs})

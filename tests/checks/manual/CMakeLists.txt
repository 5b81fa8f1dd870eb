# Runs the commands that the manual shows; see README.md.
set(runner ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run_page.py ${CMAKE_BINARY_DIR})

add_test(NAME "manual: links"
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check_links.py ${PROJECT_SOURCE_DIR})
set(name "manual: the guarantees name tests that exist")
if(TARGET replication-raft AND TARGET transport-etcd AND NOT KVHOST_SANITIZED)
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check_test_names.py
    ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
else()
  kvhost_add_skipped_test(${name} "this build does not have all tests")
endif()

foreach(fault command output output-of-failure exit-code hang)
  set(name "manual: the runner detects a fault, ${fault}")
  set(expected "exit code 1")
  set(deadline 60)
  if(fault STREQUAL "hang")
    set(expected "not finished")
    set(deadline 1)
  endif()
  add_test(NAME ${name} COMMAND ${runner} ${CMAKE_CURRENT_SOURCE_DIR}/faulty_page.md
    --variant ${fault} --deadline ${deadline})
  set_tests_properties(${name} PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77
    PASS_REGULAR_EXPRESSION "FAILED: .*: ${expected}")
endforeach()

if(NOT TARGET kvhost OR NOT TARGET kvctl)
  kvhost_add_skipped_test("manual: the pages" "this build has no kvhost")
  return()
endif()

# kvhost_add_page_test(PAGE [VARIANT name] [INSTALLS])
# INSTALLS marks a page that installs the build and may compile against it.
function(kvhost_add_page_test page)
  cmake_parse_arguments(PAGE "INSTALLS" "VARIANT" "" ${ARGN})
  set(name "manual: ${page}")
  set(command ${runner} ${PROJECT_SOURCE_DIR}/${page})
  set(environment ${KVHOST_MEMORY_FOLDER})
  if(PAGE_VARIANT)
    string(APPEND name ", ${PAGE_VARIANT}")
    list(APPEND command --variant ${PAGE_VARIANT})
  endif()
  if(PAGE_INSTALLS)
    list(APPEND command --deadline 600)
    # Not in /dev/shm, which may forbid running programs.
    set(environment CXX=${CMAKE_CXX_COMPILER})
  endif()
  add_test(NAME ${name} COMMAND ${command})
  set_tests_properties(${name} PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77
    ENVIRONMENT "${environment}")
endfunction()

kvhost_add_page_test(README.md)
foreach(page HISTORY SERVICES QUOTAS OPERATIONS BACKUP REMOTE_BACKUP IMPORT MONITORING TUNING
    COMPARE PROXIES ENCRYPTION)
  kvhost_add_page_test(docs/operating/${page}.md)
endforeach()
foreach(page applications/CONCEPTS applications/WATCH applications/LEASES protocols/http protocols/resp)
  kvhost_add_page_test(docs/${page}.md)
endforeach()

if(TARGET transport-etcd)
  kvhost_add_page_test(docs/applications/ETCD.md)
else()
  kvhost_add_skipped_test("manual: docs/applications/ETCD.md" "this build has no etcd plugin")
endif()

if(TARGET transport-etcd AND TARGET replication-raft)
  kvhost_add_page_test(docs/applications/APPLICATIONS.md)
else()
  kvhost_add_skipped_test("manual: docs/applications/APPLICATIONS.md" "this build has no etcd or raft plugin")
endif()

if(TARGET replication-raft)
  kvhost_add_page_test(docs/operating/SHARDING.md)
  kvhost_add_page_test(docs/operating/SHARD_RECOVERY.md)
  foreach(strategy leader-follower raft)
    # Both pages run CLUSTERS.md first, and use raft in either variant.
    kvhost_add_page_test(docs/operating/CLUSTER_MAINTENANCE.md VARIANT ${strategy})
    if(strategy STREQUAL "raft")
      kvhost_add_page_test(docs/operating/STANDBY.md VARIANT raft)
    endif()
    kvhost_add_page_test(docs/operating/SECURITY.md VARIANT ${strategy})
  endforeach()
else()
  kvhost_add_page_test(docs/operating/CLUSTERS.md VARIANT leader-follower)
  kvhost_add_skipped_test("manual: the pages with raft" "this build has no raft plugin")
endif()

if(NOT KVHOST_SANITIZED)
  foreach(page operating/INSTALL applications/CLIENT extending/PLUGINS)
    kvhost_add_page_test(docs/${page}.md INSTALLS)
  endforeach()
else()
  kvhost_add_skipped_test("manual: the pages that install"
    "other projects cannot link against a sanitizer build")
endif()

# The embedding example links this build's engine, which saves compiling the engine again.
set(embedding_page ${PROJECT_SOURCE_DIR}/docs/applications/EMBEDDING.md)
add_custom_command(OUTPUT embed.cpp
  COMMAND ${runner} ${embedding_page} --extract ${CMAKE_CURRENT_BINARY_DIR}/embed.cpp
  DEPENDS ${embedding_page} run_page.py VERBATIM)
add_executable(manual_embed ${CMAKE_CURRENT_BINARY_DIR}/embed.cpp)
target_link_libraries(manual_embed PRIVATE kvhost::core kvhost_warnings)
set_target_properties(manual_embed PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
kvhost_add_page_test(docs/applications/EMBEDDING.md)

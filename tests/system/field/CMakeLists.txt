# Faults of the environment and of operators, replayed on real processes; see README.md.
# Each class of a *_test.py file that derives from FieldTest is one test, unless it is a base
# class, whose name ends in FieldTest. The comment "# release check" gives a class the label release.
if(NOT TARGET kvhost OR NOT TARGET kvctl OR NOT TARGET transport-http OR NOT TARGET transport-resp)
  return()
endif()
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
add_executable(kvhost_check_history check_history.cpp)
target_include_directories(kvhost_check_history PRIVATE ${PROJECT_SOURCE_DIR}/tests)
set_target_properties(kvhost_check_history PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})

set(environment KVHOST_BUILD=${CMAKE_BINARY_DIR} PYTHONDONTWRITEBYTECODE=1 ${KVHOST_MEMORY_FOLDER}
  KVHOST_SHARD_STRATEGY=${KVHOST_SHARD_STRATEGY})
math(EXPR timeout "900 * ${KVHOST_SLOWDOWN}")
if(KVHOST_SANITIZED)
  list(APPEND environment KVHOST_SANITIZED=1)
endif()

file(GLOB files CONFIGURE_DEPENDS *_test.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${files})
foreach(file IN LISTS files)
  cmake_path(GET file STEM module)
  file(STRINGS ${file} classes REGEX "^class [A-Za-z0-9_]+\\(.*FieldTest\\):")
  file(STRINGS ${file} release_classes REGEX "^class .*:  # release check$")
  set(classes_without_raft)
  if(NOT KVHOST_SHARD_STRATEGY STREQUAL "raft")
    file(STRINGS ${file} classes_without_raft REGEX "^class .*:  # also under TSan$")
  endif()
  list(TRANSFORM classes REPLACE "^class ([A-Za-z0-9_]+).*" "\\1")
  list(FILTER classes EXCLUDE REGEX "FieldTest$")
  # The gRPC client is a package of Debian's own Python.
  set(python ${Python3_EXECUTABLE})
  if(module MATCHES "^etcd_" AND EXISTS /usr/bin/python3)
    set(python /usr/bin/python3)
  endif()
  foreach(class IN LISTS classes)
    if(class MATCHES "Raft" AND NOT TARGET replication-raft
       AND NOT classes_without_raft MATCHES "class ${class}\\(")
      kvhost_add_skipped_test("field: ${module}.${class}" "this build has no raft plugin")
      continue()
    endif()
    add_test(NAME "field: ${module}.${class}" WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
      COMMAND ${python} run.py ${module}.${class})
    set_tests_properties("field: ${module}.${class}" PROPERTIES TIMEOUT ${timeout} LABELS process
      ENVIRONMENT "${environment}" SKIP_RETURN_CODE 77)
    if(release_classes MATCHES "class ${class}\\(")
      set_property(TEST "field: ${module}.${class}" APPEND PROPERTY LABELS release)
    endif()
    # These keep a core busy in one step: rclone derives its key at each call, promtool evaluates
    # every rule for each case, three members copy values of 60 MiB, and one call deletes 100,000 keys.
    if("${module}.${class}" MATCHES "\\.(Encrypted|Rules$|LargeLease$)|Rclone$|^memory_test.Raft$")
      set_tests_properties("field: ${module}.${class}" PROPERTIES PROCESSORS 3)
    endif()
    # Most of these run six nodes under load. Together they can exhaust the memory under ASan.
    if(KVHOST_SANITIZED AND module STREQUAL "shard_faults_test")
      set_tests_properties("field: ${module}.${class}" PROPERTIES RESOURCE_LOCK six_nodes)
    endif()
    # Long scripts run at a low priority, so beside other tests they would time out.
    if(module STREQUAL "script_cost_test" AND class MATCHES "^(Work|Memory)$")
      set_tests_properties("field: ${module}.${class}" PROPERTIES RUN_SERIAL TRUE)
    endif()
  endforeach()
endforeach()

# End to end: the built programs, driven as a user drives them.
if(TARGET kvhost AND TARGET kvctl AND TARGET kvhost_client)
  add_executable(kvhost_loader loader.cpp)
  target_link_libraries(kvhost_loader PRIVATE kvhost::client kvhost_warnings)
  set_target_properties(kvhost_loader PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  set(tests first_contact kill_load)
  if(TARGET kvbench)
    list(APPEND tests kvbench_server kvbench_rounds kvbench_scale)
  endif()
  foreach(test IN LISTS tests)
    add_test(NAME "e2e: ${test}" COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${test}.sh ${CMAKE_BINARY_DIR})
    set_tests_properties("e2e: ${test}" PROPERTIES TIMEOUT 300 RESOURCE_LOCK default_ports
      SKIP_RETURN_CODE 77)
  endforeach()
  # Under a sanitizer, its workers need a whole core to finish in time.
  if(TARGET kvbench AND KVHOST_SANITIZED)
    set_tests_properties("e2e: kvbench_rounds" PROPERTIES RUN_SERIAL TRUE)
  endif()
endif()

# The strategies that ship stand what validate asks of every strategy of several nodes.
if(TARGET kvctl AND NOT KVHOST_SANITIZED)
  foreach(strategy leader-follower replication-raft)
    if(TARGET ${strategy})
      add_test(NAME "e2e: validate, a partition under ${strategy}"
        COMMAND kvctl plugin validate $<TARGET_FILE:${strategy}> --check partition)
      set_tests_properties("e2e: validate, a partition under ${strategy}" PROPERTIES TIMEOUT 500
        ENVIRONMENT "${KVHOST_MEMORY_FOLDER}" FAIL_REGULAR_EXPRESSION "[0-9] skipped")
    else()
      kvhost_add_skipped_test("e2e: validate, a partition under ${strategy}" "this build has no ${strategy}")
    endif()
  endforeach()
else()
  kvhost_add_skipped_test("e2e: validate, strategies and authenticators"
    "plugins are validated only by a kvctl without sanitizers")
endif()

if(TARGET kvctl AND NOT KVHOST_SANITIZED)
  if(TARGET transport-etcd)
    kvhost_validate_plugin(transport-etcd)
  else()
    kvhost_add_skipped_test("transport-etcd: validate" "this build has no transport-etcd")
  endif()
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/quota.toml [[
prefixes = [{ prefix = "1", max_size = "1B" }]
users = [{ user = "*", writes_per_second = 50 }]
measure_interval = "10ms"
]])
  kvhost_validate_plugin(filter-quota --options ${CMAKE_CURRENT_BINARY_DIR}/quota.toml)
  set(sample_key ${PROJECT_SOURCE_DIR}/kvctl/templates/keys/test/sample.key)
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/key-file.toml "path = \"${sample_key}\"\n")
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/key-command.toml "command = [\"cat\", \"${sample_key}\"]\n")
  foreach(name key-file key-command)
    kvhost_validate_plugin(${name} --options ${CMAKE_CURRENT_BINARY_DIR}/${name}.toml)
  endforeach()
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/static.toml
    "file = \"${PROJECT_SOURCE_DIR}/tests/data/users/v1.toml\"\n")
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/jwt.toml
    "key_file = \"${PROJECT_SOURCE_DIR}/tests/data/fuzz/jwt/key\"\n")
  foreach(name static jwt)
    if(TARGET auth-${name})
      kvhost_validate_plugin(auth-${name} --options ${CMAKE_CURRENT_BINARY_DIR}/${name}.toml)
    else()
      kvhost_add_skipped_test("auth-${name}: validate" "this build has no auth-${name}")
    endif()
  endforeach()
endif()

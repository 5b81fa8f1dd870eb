# Nodes as processes, replicated by raft. KVHOST_RAFT_SECONDS makes the linearizability run longer.
if(TARGET replication-raft AND TARGET kvhost AND TARGET kvhost_client)
  kvhost_add_test(test_raft FOLDERS . ../both LIBRARIES kvhost_client kvhost_test_support
    LABELS process IN_MEMORY)
  target_compile_definitions(test_raft PRIVATE KVHOST_STRATEGY=kRaft)
  target_link_libraries(test_raft PRIVATE kvhost_test_nodes)
  add_dependencies(test_raft kvhost replication-raft transport-tcp leveled)
  if(TARGET leader-follower)
    target_compile_definitions(test_raft PRIVATE KVHOST_HAS_LEADER_FOLLOWER)
    add_dependencies(test_raft leader-follower)
  endif()
  # With -trimpath and position-independent code, the packages that the plugin's build left in Go's
  # cache serve the tests too.
  add_test(NAME "raft core: go test"
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/go_test.sh
      ${KVHOST_GO_ENVIRONMENT} go test -v -trimpath -buildmode=pie -count=1 -timeout 1200s
      kvhost/raftlog kvhost/raftnode)
  set_tests_properties("raft core: go test" PROPERTIES TIMEOUT 1500 SKIP_RETURN_CODE 77
    PROCESSORS 3 COST 2000 ENVIRONMENT "${KVHOST_MEMORY_FOLDER}")
else()
  kvhost_add_skipped_test("test_raft, and raft core: go test" "this build has no raft plugin")
endif()

# Clusters in network namespaces of their own, with partitions, loss, thin links, pauses, kills, slow disks,
# corrupt tables and clocks that jump. Where the machine does not allow it the tests say SKIPPED. tests/system/netns/run repeats them for a minute each.
if(TARGET kvhost AND TARGET kvctl AND TARGET kvhost_client AND TARGET transport-http)
  kvhost_add_test(test_netns FOLDERS . LIBRARIES kvhost_client kvhost_test_support LABELS process
    IN_MEMORY SERIAL)
  target_link_libraries(test_netns PRIVATE kvhost_test_nodes)
  add_dependencies(test_netns kvhost kvctl transport-tcp transport-http leveled)
  # A sanitizer's runtime must be the first library of a process.
  if(NOT KVHOST_SANITIZED)
    add_library(kvhost_shifted_clock MODULE shifted_clock/shifted_clock.c)
    target_link_libraries(kvhost_shifted_clock PRIVATE ${CMAKE_DL_LIBS})
    set_target_properties(kvhost_shifted_clock PROPERTIES C_VISIBILITY_PRESET default)
    target_compile_definitions(test_netns PRIVATE
      KVHOST_SHIFTED_CLOCK="$<TARGET_FILE:kvhost_shifted_clock>")
    add_dependencies(test_netns kvhost_shifted_clock)
  endif()
  if(TARGET leader-follower)
    target_compile_definitions(test_netns PRIVATE KVHOST_HAS_LEADER_FOLLOWER)
    add_dependencies(test_netns leader-follower)
  endif()
  if(TARGET replication-raft)
    target_compile_definitions(test_netns PRIVATE KVHOST_HAS_RAFT)
    add_dependencies(test_netns replication-raft)
  else()
    kvhost_add_skipped_test("test_netns: the tests with raft" "this build has no raft plugin")
  endif()
endif()

# Nodes as processes, replicated by leader-follower.
if(TARGET leader-follower AND TARGET kvhost AND TARGET kvctl AND TARGET kvhost_client)
  kvhost_add_test(test_cluster FOLDERS . ../both LIBRARIES kvhost_client kvhost_test_support
    LABELS process IN_MEMORY)
  target_compile_definitions(test_cluster PRIVATE KVHOST_STRATEGY=kLeaderFollower)
  target_link_libraries(test_cluster PRIVATE kvhost_test_nodes)
  add_dependencies(test_cluster kvhost kvctl leader-follower transport-tcp leveled)
endif()

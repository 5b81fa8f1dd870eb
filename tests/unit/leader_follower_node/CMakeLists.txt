if(TARGET kvhost_leader_follower_node)
  kvhost_add_test(leader_follower_node_test FOLDERS .
    LIBRARIES kvhost_leader_follower_node kvhost_test_support)
endif()

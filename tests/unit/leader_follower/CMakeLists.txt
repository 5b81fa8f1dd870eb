if(TARGET kvhost_leader_follower_protocol)
  kvhost_add_test(leader_follower_test CPU_BOUND FOLDERS . LIBRARIES kvhost_leader_follower_protocol)
endif()

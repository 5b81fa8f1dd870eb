if(TARGET kvhost_leader_follower_protocol AND TARGET kvhost_health)
  kvhost_add_test(healing_simulation CPU_BOUND TIMEOUT 900 FOLDERS .
    LIBRARIES kvhost::health kvhost_leader_follower_protocol kvhost_test_support)
  target_sources(healing_simulation PRIVATE
    ../leader_follower/sim_node.cpp ${PROJECT_SOURCE_DIR}/host/src/adapters/typed_view.cpp)
  target_include_directories(healing_simulation PRIVATE ${PROJECT_SOURCE_DIR}/host/src)
  # At -O2, GCC 12 crashes on the precompiled headers that the tests share.
  kvhost_optimize(healing_simulation RELEASE -O1 DEV -O1)
endif()

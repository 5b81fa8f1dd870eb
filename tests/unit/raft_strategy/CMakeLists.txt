# The C++ side of the strategy raft. Its core has tests of its own (tests/system/cluster/raft runs them).
if(TARGET kvhost_raft)
  kvhost_add_test(test_raft_strategy FOLDERS . LIBRARIES kvhost_raft)
endif()

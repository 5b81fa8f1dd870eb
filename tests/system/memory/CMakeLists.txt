# The bounds on a node's memory.
# Three members copy values of 60 MiB.
kvhost_add_python_tests(BUSY "^memory_test.Raft$")

# Sharded clusters and moves of slots.
# Most tests of faults run six nodes under load.
kvhost_add_python_tests(LARGE "^shard_faults_test")

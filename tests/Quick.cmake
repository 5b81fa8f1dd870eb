# What scripts/test runs without arguments.
kvhost_add_selection(quick)

function(kvhost_quick regex)
  kvhost_select(quick "${regex}" ${ARGN})
endfunction()

# All unit, model and end-to-end tests.
kvhost_select_folders(quick "^(unit/|model$|system/node/e2e$)")
kvhost_quick(e2e: kvbench kvbench_worker_kvhost kvhost_test_plugins)

# One short test for each folder of system/, as checks/scripts/quick_areas_test.sh verifies. It may
# use only the packages that scripts/test lists.
kvhost_quick("activity: who_wrote_test.Spaces$")
kvhost_quick("backup: drill_test.Directory$")
kvhost_quick("cluster: one_file_test.Raft$")
kvhost_quick("console: console_test.Serving$")
kvhost_quick("test_kill_loop:" test_kill_loop)
kvhost_quick("deploy: service_unit_test.Reload$")
kvhost_quick("disk: missing_segments_test.LeaderFollower$")
kvhost_quick("etcd: etcd_calls_test.Leases$")
kvhost_quick("history: watch_test.Events$")
kvhost_quick("kvctl: arguments_test.PrintedCommands$")
kvhost_quick("leases: lease_test.Contenders$")
kvhost_quick("lua: script_test.Contention$")
kvhost_quick("memory: memory_test.SlowReaders$")
kvhost_quick("test_netns: ?netns: a cluster serves while a link carries one way only$" test_netns)
kvhost_quick("test_host_process: ?a node starts, prints its real port" test_host_process)
kvhost_quick("package: an enclosing project keeps its settings$")
kvhost_quick("plugins: service_test.Commands$")
kvhost_quick("recipes: cache_test.Headers$")
kvhost_quick("released: 0.3.0 data_test.LeaderFollowerJournal$")
kvhost_quick("resp: replies are those of redis-server$")
kvhost_quick("scale: large_node_test.Tables$")
kvhost_quick("security: access_test.RaftForwarded$")
kvhost_quick("sharding: shard_routing_test.RaftRedirects$")
kvhost_quick("strategy_change: change_pairs_test.Process$")
kvhost_quick("transports: answers_test.Http$")
kvhost_quick("upgrade: version_test.Versions$")

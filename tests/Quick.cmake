# What scripts/test runs without arguments. The target kvhost_quick_tests builds these tests, and
# tests/quick.regex in the build directory selects them.
add_custom_target(kvhost_quick_tests)

# kvhost_quick(REGEX [target…]): selects the tests whose names begin with REGEX and need the targets.
function(kvhost_quick regex)
  set_property(TARGET kvhost_quick_tests APPEND PROPERTY PATTERNS "^${regex}")
  foreach(target IN LISTS ARGN)
    if(TARGET ${target})
      add_dependencies(kvhost_quick_tests ${target})
    endif()
  endforeach()
endfunction()

# All unit, model and end-to-end tests.
foreach(folder IN LISTS folders)
  if(folder MATCHES "^(unit/|model$|system/node/e2e$)")
    get_directory_property(programs DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    foreach(program IN LISTS programs)
      # Catch2 registers the second name as a failing test if the program is missing.
      kvhost_quick("${program}:|^${program}_NOT_BUILT" ${program})
    endforeach()
    # The last name is that of the skip which stands for an empty folder.
    get_directory_property(tests DIRECTORY ${folder} TESTS)
    foreach(test IN LISTS tests ITEMS tests/${folder})
      kvhost_quick("${test}$")
    endforeach()
  endif()
endforeach()
kvhost_quick(e2e: kvbench kvbench_worker_kvhost kvhost_test_plugins)

# One short test for each folder of system/, as checks/scripts/quick_areas_test.sh verifies. It may
# use only the packages that scripts/test lists.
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
kvhost_quick("released: 0.3.0 data_test.LeaderFollowerJournal$")
kvhost_quick("resp: replies are those of redis-server$")
kvhost_quick("scale: large_node_test.Tables$")
kvhost_quick("security: access_test.RaftForwarded$")
kvhost_quick("sharding: shard_routing_test.RaftRedirects$")
kvhost_quick("strategy_change: change_pairs_test.Process$")
kvhost_quick("transports: answers_test.Http$")
kvhost_quick("upgrade: version_test.Versions$")

file(GENERATE OUTPUT quick.regex CONTENT "$<JOIN:$<TARGET_PROPERTY:kvhost_quick_tests,PATTERNS>,|>")

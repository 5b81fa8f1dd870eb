# The program kvhost as a process: what it prints, its signals and exit codes; and a node inside the
# test.
if(TARGET kvhost AND TARGET kvctl AND TARGET transport-tcp AND TARGET transport-http)
  kvhost_add_test(test_host_process FOLDERS . LIBRARIES kvhost::host kvhost_test_support
    kvhost_test_nodes kvhost::conformance LABELS process)
  target_include_directories(test_host_process PRIVATE ${PROJECT_SOURCE_DIR}/host/src)
  add_dependencies(test_host_process kvhost kvctl leveled transport-http transport-tcp
    kvhost_test_plugins)
endif()

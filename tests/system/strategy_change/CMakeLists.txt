# `kvctl cluster change-strategy`.
kvhost_add_python_tests()
get_directory_property(enumerations TESTS)
list(FILTER enumerations INCLUDE REGEX change_crashes_test)
set_property(TEST ${enumerations} PROPERTY TIMEOUT 3600)
# A sanitizer's runtime must be the first library of a process.
if(NOT KVHOST_SANITIZED)
  add_library(kvhost_fatal_sync MODULE fatal_sync.c)
  set_target_properties(kvhost_fatal_sync PROPERTIES C_VISIBILITY_PRESET default)
  target_compile_definitions(kvhost_fatal_sync PRIVATE _GNU_SOURCE)
endif()

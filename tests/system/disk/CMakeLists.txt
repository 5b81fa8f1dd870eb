# Full disks, missing and corrupt files, and their repair.
kvhost_add_python_tests()
# A sanitizer's runtime must be the first library of a process.
if(NOT KVHOST_SANITIZED)
  add_library(kvhost_hollow_fallocate MODULE hollow_fallocate.c)
  set_target_properties(kvhost_hollow_fallocate PROPERTIES C_VISIBILITY_PRESET default)
  target_compile_definitions(kvhost_hollow_fallocate PRIVATE _GNU_SOURCE)
endif()

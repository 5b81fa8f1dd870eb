# The counts and time limits that a large database would outgrow. The release check runs
# operator_tasks.py.
kvhost_add_python_tests()
# A sanitizer's runtime must be the first library of a process.
if(NOT KVHOST_SANITIZED)
  add_library(kvhost_steady_leap MODULE steady_leap.c)
  set_target_properties(kvhost_steady_leap PROPERTIES C_VISIBILITY_PRESET default)
  target_compile_definitions(kvhost_steady_leap PRIVATE _GNU_SOURCE)
  target_link_libraries(kvhost_steady_leap PRIVATE ${CMAKE_DL_LIBS})
endif()

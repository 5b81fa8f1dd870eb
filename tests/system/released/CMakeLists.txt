# The data and the plugins of a release, used by the current build; see README.md.
foreach(needed kvhost kvctl transport-http transport-resp)
  if(NOT TARGET ${needed})
    return()
  endif()
endforeach()

set(environment KVHOST_BUILD=${CMAKE_BINARY_DIR} PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/system/harness
  CC=${CMAKE_C_COMPILER} CXX=${CMAKE_CXX_COMPILER} PYTHONDONTWRITEBYTECODE=1 ${KVHOST_MEMORY_FOLDER})
set(tests data_test.Standalone data_test.LeaderFollowerJournal)
if(TARGET replication-raft)
  list(APPEND tests data_test.RaftLog data_test.RaftShards)
endif()
if(KVHOST_SANITIZED)
  list(APPEND environment KVHOST_SANITIZED=1)
else()
  list(APPEND tests plugins_test.EveryKind)
endif()

function(kvhost_add_release_tests release)
  foreach(test IN LISTS ARGN)
    set(name "released: ${release} ${test}")
    add_test(NAME ${name} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
      COMMAND ${Python3_EXECUTABLE} -m run ${test})
    set_tests_properties(${name} PROPERTIES TIMEOUT 900 LABELS process SKIP_RETURN_CODE 77
      ENVIRONMENT "${environment};KVHOST_RELEASE=${release}" RESOURCE_LOCK released_addresses)
  endforeach()
endfunction()

kvhost_add_release_tests(0.2.0 ${tests})
kvhost_add_release_tests(0.3.0 ${tests} data_test.History data_test.StoredUsers)

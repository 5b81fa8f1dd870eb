# The system's Python starts and runs faster than one behind the shim of a version manager.
if(NOT DEFINED Python3_ROOT_DIR)
  set(Python3_ROOT_DIR /usr)
endif()
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)

# kvhost_add_python_tests([DEBIAN_PYTHON] [BUSY regex] [ALONE regex] [LARGE regex])
#
# Registers the classes of this folder's *_test.py files; see system/harness/README.md. Each regex
# selects tests by module.Class. BUSY tests keep a core busy in one step, and ALONE tests need an
# idle machine. Under a sanitizer, LARGE tests run one at a time, or they could exhaust the memory.
function(kvhost_add_python_tests)
  cmake_parse_arguments(PARSE_ARGV 0 ARG DEBIAN_PYTHON "BUSY;ALONE;LARGE" "")
  if(NOT TARGET kvhost OR NOT TARGET kvctl OR NOT TARGET transport-http OR NOT TARGET transport-resp)
    return()
  endif()
  set(python ${Python3_EXECUTABLE})
  if(ARG_DEBIAN_PYTHON AND EXISTS /usr/bin/python3)
    set(python /usr/bin/python3)
  endif()
  set(environment KVHOST_BUILD=${CMAKE_BINARY_DIR} PYTHONDONTWRITEBYTECODE=1 ${KVHOST_MEMORY_FOLDER}
    KVHOST_SHARD_STRATEGY=${KVHOST_SHARD_STRATEGY})
  if(KVHOST_SANITIZED)
    list(APPEND environment KVHOST_SANITIZED=1)
  endif()
  math(EXPR timeout "900 * ${KVHOST_SLOWDOWN}")
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME folder)

  file(GLOB files CONFIGURE_DEPENDS *_test.py)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${files})
  foreach(file IN LISTS files)
    cmake_path(GET file STEM module)
    file(STRINGS ${file} lines REGEX "^class [A-Za-z0-9_]+\\(")
    list(FILTER lines EXCLUDE REGEX "^class [A-Za-z0-9_]*FieldTest\\(")
    # A class that derives from an earlier test of its file is a test too.
    set(bases "[A-Za-z0-9_]*FieldTest")
    foreach(line IN LISTS lines)
      if(NOT line MATCHES "^class ([A-Za-z0-9_]+)\\((.*, )?(${bases})(, .*)?\\):")
        continue()
      endif()
      string(APPEND bases "|${CMAKE_MATCH_1}")
      set(test ${module}.${CMAKE_MATCH_1})
      set(name "${folder}: ${test}")
      if(test MATCHES "Raft" AND NOT TARGET replication-raft
         AND (KVHOST_SHARD_STRATEGY STREQUAL "raft" OR NOT line MATCHES "# also under TSan$"))
        kvhost_add_skipped_test(${name} "this build has no raft plugin")
        continue()
      endif()
      add_test(NAME ${name} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
        COMMAND ${python} ${PROJECT_SOURCE_DIR}/tests/system/harness/run.py ${test})
      set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} LABELS process
        ENVIRONMENT "${environment}" SKIP_RETURN_CODE 77)
      if(line MATCHES "# release check$")
        set_property(TEST ${name} APPEND PROPERTY LABELS release)
      endif()
      if(ARG_BUSY AND test MATCHES "${ARG_BUSY}")
        # Without a cost they would start last, because smaller tests take each slot that is free.
        set_tests_properties(${name} PROPERTIES PROCESSORS 3 COST 1000)
      endif()
      if(ARG_ALONE AND test MATCHES "${ARG_ALONE}")
        set_tests_properties(${name} PROPERTIES RUN_SERIAL TRUE)
      endif()
      if(KVHOST_SANITIZED AND ARG_LARGE AND test MATCHES "${ARG_LARGE}")
        set_tests_properties(${name} PROPERTIES RESOURCE_LOCK large)
      endif()
    endforeach()
  endforeach()
endfunction()

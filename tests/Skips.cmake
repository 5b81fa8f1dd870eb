# A test reports a skip with a line "SKIPPED: reason" and exit code 77; see docs/TESTING.md. Give such
# a test SKIP_RETURN_CODE 77. SKIP_REGULAR_EXPRESSION would hide the failure of a test that also skips.

# kvhost_add_skipped_test(NAME REASON)
#
# Reports tests that this build cannot run as skipped.
function(kvhost_add_skipped_test name reason)
  add_test(NAME "${name}" COMMAND sh -c "echo \"SKIPPED: $0\" && exit 77" "${reason}")
  set_tests_properties("${name}" PROPERTIES SKIP_RETURN_CODE 77)
endfunction()

# kvhost_skip_if_empty(FOLDER)
#
# Reports a folder as skipped if its conditions have left it without any test.
function(kvhost_skip_if_empty folder)
  get_directory_property(tests DIRECTORY ${folder} TESTS)
  get_directory_property(programs DIRECTORY ${folder} TEST_INCLUDE_FILES)
  cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
  if(NOT tests AND NOT programs AND NOT folder MATCHES "^tests/(support|system/harness)")
    kvhost_add_skipped_test(${folder} "this build does not meet the conditions in ${folder}/CMakeLists.txt")
  endif()
endfunction()

# The scripts in scripts/, each on a small checkout or machine that the test makes up.
foreach(test check_release cluster install_deps run lint lint_locks lint_types lint_units quick_areas
    skips soak)
  add_test(NAME "scripts: ${test}"
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${test}_test.sh ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  set_tests_properties("scripts: ${test}" PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()

# Every build has the program, so that the linter sees it.
add_executable(planted_race planted_race.cpp)
target_link_libraries(planted_race PRIVATE Threads::Threads)
if(KVHOST_SANITIZE MATCHES "thread")
  add_test(NAME "scripts: ThreadSanitizer reports a planted race" COMMAND planted_race)
  # The suppressions match function names, so the report must have them.
  set_tests_properties("scripts: ThreadSanitizer reports a planted race" PROPERTIES
    TIMEOUT 60 PASS_REGULAR_EXPRESSION "SUMMARY: ThreadSanitizer: data race .* in main")
endif()

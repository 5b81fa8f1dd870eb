# The scripts in scripts/, each on a small checkout or machine that the test makes up.
foreach(test check_release cluster install_deps run lint lint_types lint_units skips)
  add_test(NAME "scripts: ${test}"
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${test}_test.sh ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  set_tests_properties("scripts: ${test}" PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()

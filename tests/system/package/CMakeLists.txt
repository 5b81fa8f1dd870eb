# The installed package, used as an outsider uses it: installed once, then projects on it and nothing
# else. Instrumented builds cannot be linked to from outside.
if(NOT TARGET kvhost OR NOT TARGET kvctl OR KVHOST_SANITIZED)
  return()
endif()
set(prefix ${CMAKE_CURRENT_BINARY_DIR}/prefix)
# Some tests compile for minutes, on a core that they share with up to seven other tests.
set(timeout_s 2700)

add_test(NAME "package: install"
  COMMAND ${CMAKE_COMMAND} --install ${CMAKE_BINARY_DIR} --prefix ${prefix})
set_tests_properties("package: install" PROPERTIES FIXTURES_SETUP kvhost_package TIMEOUT 300)

add_test(NAME "package: lintian, the licenses and the manual's links"
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lintian.sh ${CMAKE_BINARY_DIR})
set_tests_properties("package: lintian, the licenses and the manual's links" PROPERTIES TIMEOUT ${timeout_s}
  SKIP_RETURN_CODE 77)

# kvhost_add_package_test(NAME script argument…)
function(kvhost_add_package_test name script)
  add_test(NAME "package: ${name}"
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${prefix} ${CMAKE_CXX_COMPILER} ${ARGN})
  set_tests_properties("package: ${name}" PROPERTIES FIXTURES_REQUIRED kvhost_package TIMEOUT ${timeout_s}
    SKIP_RETURN_CODE 77)
endfunction()

kvhost_add_package_test("the archive needs only glibc" archive.sh ${CMAKE_BINARY_DIR})
kvhost_add_package_test("a build names the plugins that it leaves out" left_out.sh ${PROJECT_SOURCE_DIR})
kvhost_add_package_test("the first hour of docs/extending/PLUGINS.md" first_hour.sh
  ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR}/docs/extending/PLUGINS.md)
foreach(kind transport replication metrics authenticator service filter keys)
  kvhost_add_package_test("a new project of kind ${kind}" new_project.sh ${kind})
endforeach()
foreach(compiler "g++" "clang++" "clang++ -stdlib=libc++")
  separate_arguments(command UNIX_COMMAND ${compiler})
  kvhost_add_package_test("headers and templates compile with ${compiler}" installed_sources.sh ${command})
endforeach()
kvhost_add_package_test("an enclosing project keeps its settings" enclosing.sh ${PROJECT_SOURCE_DIR})
kvhost_add_package_test("the examples" examples.sh ${PROJECT_SOURCE_DIR}/examples)
kvhost_add_package_test("likely mistakes get one compile error" mistakes.sh)
# One line for each released ABI.
kvhost_add_package_test("plugins built with the SDK of ABI 1.0" released_sdk.sh ${PROJECT_SOURCE_DIR} 33c6cf5)
kvhost_add_package_test("one plugin by three compilers" compilers.sh
  ${PROJECT_SOURCE_DIR}/examples/transport-finger/finger.cpp)
kvhost_add_package_test("validate finds what is unfit" unfit.sh ${CMAKE_CURRENT_SOURCE_DIR}/unfit.cpp)
foreach(build g++ c libc++ static-libstdc++)
  kvhost_add_package_test("plugins of an outsider, ${build}" outsider.sh
    ${CMAKE_CURRENT_SOURCE_DIR}/outsider ${build})
endforeach()

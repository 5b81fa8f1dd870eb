# Tiny plugins, good and bad, each in a folder of its own under the build tree's tests/plugins: a test
# names the folders that its host may see.
set(test_plugins ${CMAKE_BINARY_DIR}/tests/plugins)

function(add_test_plugin name)
  cmake_parse_arguments(TINY "" "" "SOURCES;DEFINITIONS" ${ARGN})
  set(KVHOST_PLUGIN_OUTPUT_DIRECTORY ${test_plugins}/${name})
  kvhost_add_plugin(test-plugin-${name} SOURCES ${TINY_SOURCES})
  target_compile_definitions(test-plugin-${name} PRIVATE ${TINY_DEFINITIONS})
  target_link_libraries(test-plugin-${name} PRIVATE kvhost_warnings)
  set_target_properties(test-plugin-${name} PROPERTIES OUTPUT_NAME ${name})
  set_property(GLOBAL APPEND PROPERTY KVHOST_TEST_PLUGINS test-plugin-${name})
endfunction()

add_test_plugin(tiny SOURCES tiny.cpp)
add_test_plugin(plain-c SOURCES plain_c.c)
add_test_plugin(throwing SOURCES throwing.cpp)
add_test_plugin(hostile SOURCES hostile_policy.cpp)
add_test_plugin(fickle SOURCES fickle_filter.cpp)
add_test_plugin(crashing SOURCES crashing.cpp)
add_test_plugin(careless SOURCES careless.cpp)
add_test_plugin(write-once SOURCES ${PROJECT_SOURCE_DIR}/examples/filter-write-once/write_once.cpp)
add_test_plugin(solo SOURCES solo.cpp)
add_test_plugin(fixed_leader SOURCES fixed_leader.cpp)
add_test_plugin(breach SOURCES breach.cpp)
target_link_libraries(test-plugin-breach PRIVATE ${CMAKE_DL_LIBS})
add_test_plugin(journaled SOURCES ${PROJECT_SOURCE_DIR}/examples/replication-journaled/journaled.cpp)
add_test_plugin(live SOURCES live/live.cpp)
add_library(companion SHARED live/companion.c)
set_target_properties(companion PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${test_plugins}/live SUFFIX .so.1)
target_link_libraries(test-plugin-live PRIVATE companion ${CMAKE_DL_LIBS})
set_target_properties(test-plugin-live PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH $ORIGIN)
foreach(fault SILENT MALFORMED_SCHEMA LIAR NO_TABLE NO_ENTRY STRANGE_STATUS MADE_NOTHING RETURNS_NOTHING)
  string(TOLOWER ${fault} folder)
  add_test_plugin(${folder} SOURCES faulty.c DEFINITIONS FAULT_${fault})
endforeach()
# Newer linkers warn that the version script names the missing function.
target_link_options(test-plugin-no_entry PRIVATE -Wl,--undefined-version)
add_test_plugin(newer-major SOURCES faulty.c DEFINITIONS FAULT_NEWER_MAJOR)
add_test_plugin(newer-minor SOURCES faulty.c DEFINITIONS FAULT_NEWER_MINOR)
add_test_plugin(no-manifest SOURCES faulty.c DEFINITIONS FAULT_NO_MANIFEST)

# The same source with another compiler and another standard library: nothing of C++ crosses the
# boundary, so the host built by g++ must load it.
find_program(KVHOST_CLANGXX NAMES clang++ clang++-14 clang++-15 clang++-16)
if(KVHOST_CLANGXX AND NOT KVHOST_SANITIZED)
  execute_process(COMMAND ${CMAKE_COMMAND} -E echo "#include <vector>"
    OUTPUT_FILE ${CMAKE_CURRENT_BINARY_DIR}/probe.cpp)
  execute_process(
    COMMAND ${KVHOST_CLANGXX} -std=c++20 -stdlib=libc++ -fsyntax-only
      ${CMAKE_CURRENT_BINARY_DIR}/probe.cpp
    RESULT_VARIABLE no_libcxx OUTPUT_QUIET ERROR_QUIET)
  if(NOT no_libcxx)
    set(output ${test_plugins}/libcxx/tiny.so)
    add_custom_command(OUTPUT ${output}
      COMMAND ${CMAKE_COMMAND} -E make_directory ${test_plugins}/libcxx
      COMMAND ${KVHOST_CLANGXX} -std=c++20 -stdlib=libc++ -O1 -fPIC -shared -fvisibility=hidden
        -I${PROJECT_SOURCE_DIR}/sdk/include
        -Wl,--version-script=${PROJECT_SOURCE_DIR}/cmake/plugin.version -Wl,-z,defs -Wl,-z,now
        ${CMAKE_CURRENT_SOURCE_DIR}/tiny.cpp -o ${output}
      DEPENDS tiny.cpp ${PROJECT_SOURCE_DIR}/sdk/include/kvhost/plugin.hpp
      COMMENT "Building tiny.so with clang++ -stdlib=libc++" VERBATIM)
    add_custom_target(test-plugin-libcxx ALL DEPENDS ${output})
    set_property(GLOBAL APPEND PROPERTY KVHOST_TEST_PLUGINS test-plugin-libcxx)
  endif()
endif()

get_property(all_test_plugins GLOBAL PROPERTY KVHOST_TEST_PLUGINS)
add_custom_target(kvhost_test_plugins)
add_dependencies(kvhost_test_plugins ${all_test_plugins})

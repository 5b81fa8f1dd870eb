include(PythonTests.cmake)
include(Skips.cmake)
include(TestMain.cmake)

# Where tests keep the data of many nodes: a disk that many of them sync at once stalls for longer than
# any of their deadlines. (What a kill leaves behind is the same in memory; power cuts have their own tests.)
set(KVHOST_MEMORY_FOLDER)
if(EXISTS /dev/shm)
  set(KVHOST_MEMORY_FOLDER TMPDIR=/dev/shm)
endif()

# The time limits only end tests that hang, so they grow with the cost of a sanitizer.
set(KVHOST_SLOWDOWN 1)
if(KVHOST_SANITIZED)
  set(KVHOST_SLOWDOWN 8)
endif()

# A release build compiles its tests once, with an empty compiler cache, so the helpers are barely
# optimized too, and the programs share precompiled standard headers.
add_compile_options($<$<CONFIG:Release>:-Og>)
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT KVHOST_SANITIZED)
  # It is a program because a library is compiled with other flags.
  file(CONFIGURE OUTPUT test_headers.cpp CONTENT "int main() {}\n")
  add_executable(kvhost_test_headers ${CMAKE_CURRENT_BINARY_DIR}/test_headers.cpp)
  target_link_libraries(kvhost_test_headers PRIVATE kvhost_warnings)
  set_target_properties(kvhost_test_headers PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_precompile_headers(kvhost_test_headers PRIVATE <algorithm> <atomic> <chrono> <condition_variable>
    <deque> <filesystem> <fstream> <functional> <future> <map> <mutex> <optional> <random> <set> <span>
    <sstream> <thread> <unordered_map> <variant>)
endif()

# kvhost_add_test(NAME folder… [LIBRARIES target…] [LABELS label…] [APART file…] [SERIAL] [IN_MEMORY]
#                 [CPU_BOUND])
# One program from every *.cpp of the folders; each TEST_CASE is one test of ctest. APART is as in
# kvhost_unity(). SERIAL runs the program's tests one at a time, beside those of other programs.
# CPU_BOUND optimizes the program under a sanitizer too, because it runs longer than it compiles.
function(kvhost_add_test name)
  cmake_parse_arguments(TEST "SERIAL;IN_MEMORY;CPU_BOUND" "TIMEOUT" "FOLDERS;LIBRARIES;LABELS;APART" ${ARGN})
  set(sources)
  foreach(folder IN LISTS TEST_FOLDERS)
    file(GLOB found CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/${folder}/*.cpp)
    list(APPEND sources ${found})
  endforeach()
  if(NOT sources)
    return()
  endif()
  if(NOT TEST_TIMEOUT)
    set(TEST_TIMEOUT 300)
  endif()
  math(EXPR TEST_TIMEOUT "${TEST_TIMEOUT} * ${KVHOST_SLOWDOWN}")
  add_executable(${name} ${sources})
  if(TEST_CPU_BOUND)
    # The linker keeps the first instance of a template, so Catch2's slower ones must come last.
    target_link_libraries(${name} PRIVATE $<TARGET_OBJECTS:kvhost_test_main>)
  else()
    target_sources(${name} PRIVATE $<TARGET_OBJECTS:kvhost_test_main>)
  endif()
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(${name} PRIVATE Catch2::Catch2 kvhost_warnings ${TEST_LIBRARIES})
  kvhost_unity(${name} APART ${TEST_APART})
  if(TARGET kvhost_test_headers)
    target_precompile_headers(${name} REUSE_FROM kvhost_test_headers)
  endif()
  if(KVHOST_SANITIZED AND TEST_CPU_BOUND)
    kvhost_optimize(${name} RELEASE -O1 DEV -O1)
  elseif(KVHOST_SANITIZED)
    # Assertions of tests take the sanitizers' optimiser twice as long as all else together.
    kvhost_optimize(${name} RELEASE -O0 DEV -O0)
  else()
    kvhost_optimize(${name} RELEASE -Og DEV -Og)
  endif()
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  # A test that the machine does not allow says so, and is shown as skipped.
  set(properties TIMEOUT ${TEST_TIMEOUT} SKIP_RETURN_CODE 77)
  if(TEST_LABELS)
    list(APPEND properties LABELS "${TEST_LABELS}")
  endif()
  if(TEST_SERIAL)
    list(APPEND properties RESOURCE_LOCK ${name})
  endif()
  if(TEST_IN_MEMORY AND KVHOST_MEMORY_FOLDER)
    list(APPEND properties ENVIRONMENT ${KVHOST_MEMORY_FOLDER})
  endif()
  # Without --warn, a name that Catch2 cannot match would run nothing and pass.
  catch_discover_tests(${name} TEST_PREFIX "${name}: " PROPERTIES ${properties}
    DISCOVERY_MODE PRE_TEST EXTRA_ARGS --warn ${KVHOST_CATCH_NO_MATCH})
endfunction()

# Each area lists its programs in its own file.
file(GLOB folders RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS */CMakeLists.txt
  support/*/CMakeLists.txt unit/*/CMakeLists.txt checks/*/CMakeLists.txt system/*/CMakeLists.txt
  system/crash/*/CMakeLists.txt system/cluster/*/CMakeLists.txt system/node/*/CMakeLists.txt)
list(TRANSFORM folders REPLACE /CMakeLists.txt "")
list(REMOVE_ITEM folders gate)
foreach(folder IN LISTS folders)
  add_subdirectory(${folder})
  kvhost_skip_if_empty(${CMAKE_CURRENT_SOURCE_DIR}/${folder})
endforeach()
include(Selections.cmake)
include(Quick.cmake)
# It comes last, because ctest can label only the tests that it has already read.
add_subdirectory(gate)

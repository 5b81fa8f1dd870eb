# The boundary's shape: valid C11, frozen offsets, and a probe library for abidiff.
file(GLOB abi_headers CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/sdk/include/kvhost/abi/*.h)
set(c_sources ${CMAKE_CURRENT_SOURCE_DIR}/frozen_offsets.c)
foreach(header IN LISTS abi_headers)
  cmake_path(GET header FILENAME name)
  set(source ${CMAKE_CURRENT_BINARY_DIR}/alone_${name}.c)
  file(CONFIGURE OUTPUT ${source} CONTENT "#include \"kvhost/abi/${name}\"\n" @ONLY)
  list(APPEND c_sources ${source})
endforeach()
add_library(kvhost_abi_check OBJECT ${c_sources})
target_link_libraries(kvhost_abi_check PRIVATE kvhost::sdk)
target_compile_options(kvhost_abi_check PRIVATE -std=c11 -pedantic-errors -Wall -Wextra -Werror)

# Built with full debug information whatever the build type: abidiff reads it.
add_library(kvhost_abi_probe MODULE probe.c)
target_link_libraries(kvhost_abi_probe PRIVATE kvhost::sdk)
target_compile_options(kvhost_abi_probe PRIVATE -g -fno-eliminate-unused-debug-types)
set_target_properties(kvhost_abi_probe PROPERTIES PREFIX "" OUTPUT_NAME probe
  C_VISIBILITY_PRESET default LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
add_library(kvhost_abi_probe_broken MODULE probe.c)
target_include_directories(kvhost_abi_probe_broken BEFORE PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/broken)
target_compile_options(kvhost_abi_probe_broken PRIVATE -g -fno-eliminate-unused-debug-types)
set_target_properties(kvhost_abi_probe_broken PROPERTIES PREFIX "" OUTPUT_NAME probe_broken
  C_VISIBILITY_PRESET default LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
# The broken twin: two slots of the compaction table change places.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${abi_headers})
file(COPY ${PROJECT_SOURCE_DIR}/sdk/include/kvhost DESTINATION ${CMAKE_CURRENT_BINARY_DIR}/broken)
file(READ ${PROJECT_SOURCE_DIR}/sdk/include/kvhost/abi/transport.h text)
string(REPLACE "(*addresses)" "(*swapped)" text "${text}")
string(REPLACE "(*info)" "(*addresses)" text "${text}")
string(REPLACE "(*swapped)" "(*info)" text "${text}")
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/broken/kvhost/abi/transport.h "${text}")

find_program(ABIDIFF abidiff)
if(ABIDIFF AND NOT KVHOST_SANITIZED AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
  # Never rewrite the baseline of a released ABI. Write that of the next version with
  # abidw --no-show-locs --no-comp-dir-path --no-corpus-path --short-locs --no-elf-needed probe.so
  set(baseline ${CMAKE_CURRENT_SOURCE_DIR}/baseline-1.5.abi)
  foreach(released 1.0 1.1 1.2 1.3 1.4)
    add_test(NAME "abi: the tables of ${released} have only grown at their ends"
      COMMAND ${ABIDIFF} --no-show-locs --suppressions ${CMAKE_CURRENT_SOURCE_DIR}/appended.abignore
        ${CMAKE_CURRENT_SOURCE_DIR}/baseline-${released}.abi $<TARGET_FILE:kvhost_abi_probe>)
  endforeach()
  add_test(NAME "abi: the tables are those of the baseline"
    COMMAND ${ABIDIFF} --no-show-locs ${baseline} $<TARGET_FILE:kvhost_abi_probe>)
  add_test(NAME "abi: a reordered slot is noticed"
    COMMAND ${ABIDIFF} --no-show-locs ${baseline} $<TARGET_FILE:kvhost_abi_probe_broken>)
  set_tests_properties("abi: a reordered slot is noticed" PROPERTIES WILL_FAIL TRUE)
else()
  message(STATUS "abi: no abidiff, or instrumented code: the baseline is not compared")
endif()

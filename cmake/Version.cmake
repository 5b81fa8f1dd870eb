# The version is in project() for CMake and in the SDK for the code. The commit is a library of its
# own, so that a new commit recompiles one small file.
file(STRINGS ${PROJECT_SOURCE_DIR}/sdk/include/kvhost/version.h sdk_version
  REGEX "^#define KVHOST_VERSION \"${PROJECT_VERSION}\"$")
if(NOT sdk_version)
  message(FATAL_ERROR "sdk/include/kvhost/version.h must state the version ${PROJECT_VERSION}")
endif()

# Sets `result` to the output of git, or to nothing if git fails or the source is not a checkout.
function(kvhost_git result)
  set(output "")
  if(EXISTS ${PROJECT_SOURCE_DIR}/.git)
    execute_process(COMMAND git ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
      OUTPUT_VARIABLE output OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  endif()
  set(${result} "${output}" PARENT_SCOPE)
endfunction()

kvhost_git(commit describe --always --dirty --abbrev=10 --exclude=*)
set(KVHOST_COMMIT_SUFFIX "")
if(NOT commit STREQUAL "")
  set(KVHOST_COMMIT_SUFFIX " (commit ${commit})")
endif()
kvhost_git(head_log rev-parse --path-format=absolute --git-path logs/HEAD)
if(EXISTS "${head_log}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${head_log})
endif()

file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/generated/commit.cpp @ONLY CONTENT [[
#include "support/commit.hpp"
const char* kvhost::support::commit_suffix() { return "@KVHOST_COMMIT_SUFFIX@"; }
]])
add_library(kvhost_commit STATIC EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/generated/commit.cpp)
target_include_directories(kvhost_commit PUBLIC ${PROJECT_SOURCE_DIR}/lib/support/include)

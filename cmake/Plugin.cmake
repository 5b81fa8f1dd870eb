# kvhost_add_plugin(NAME SOURCES file… [LIBRARIES target…])
#
# Builds NAME.so as the host wants it: one exported symbol, everything resolved at link time and at
# load time, nothing shared with other plugins by accident.
#
# kvhost_validate_plugin(NAME [argument…])
#
# Adds the test "NAME: validate": what every plugin of its kind has to stand, by `kvctl plugin
# validate` with the arguments given.
#
# kvhost_compare_policy(NAME [argument…])
#
# Adds the target `compare`, which builds the compaction policy NAME and runs `kvctl compaction
# compare` on it with the arguments given, such as other policies. In a project with several
# policies, each also has the target `compare-NAME`, and `compare` runs them all.

function(kvhost_add_plugin name)
  cmake_parse_arguments(PLUGIN "" "" "SOURCES;LIBRARIES" ${ARGN})
  if(NOT PLUGIN_SOURCES)
    message(FATAL_ERROR "kvhost_add_plugin(${name}): SOURCES is missing. Name the plugin's source files.")
  endif()
  add_library(${name} MODULE ${PLUGIN_SOURCES})
  set_property(GLOBAL APPEND PROPERTY KVHOST_PLUGIN_TARGETS ${name})
  target_link_libraries(${name} PRIVATE kvhost::sdk ${PLUGIN_LIBRARIES})
  set_target_properties(${name} PROPERTIES
    PREFIX "" SUFFIX ".so"
    CXX_VISIBILITY_PRESET hidden C_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
  if(KVHOST_PLUGIN_OUTPUT_DIRECTORY)
    set_target_properties(${name} PROPERTIES
      LIBRARY_OUTPUT_DIRECTORY ${KVHOST_PLUGIN_OUTPUT_DIRECTORY})
  endif()
  target_compile_options(${name} PRIVATE
    $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
  target_link_options(${name} PRIVATE
    -Wl,-z,now
    -Wl,--version-script=${CMAKE_CURRENT_FUNCTION_LIST_DIR}/plugin.version)
  set_property(TARGET ${name} APPEND PROPERTY
    LINK_DEPENDS ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/plugin.version)
  if(NOT KVHOST_SANITIZED)
    target_link_options(${name} PRIVATE -Wl,-z,defs)
  endif()
endfunction()

function(kvhost_validate_plugin name)
  if(TARGET kvctl)
    set(program $<TARGET_FILE:kvctl>)
  elseif(KVHOST_KVCTL)
    set(program ${KVHOST_KVCTL})
  else()
    message(STATUS "kvhost_validate_plugin(${name}): kvctl is not here, so ${name} is not validated")
    return()
  endif()
  add_test(NAME "${name}: validate" COMMAND ${program} plugin validate $<TARGET_FILE:${name}> ${ARGN})
  set_tests_properties("${name}: validate" PROPERTIES TIMEOUT 900)
endfunction()

function(kvhost_compare_policy name)
  if(TARGET kvctl)
    set(program $<TARGET_FILE:kvctl>)
  elseif(KVHOST_KVCTL)
    set(program ${KVHOST_KVCTL})
  else()
    set(program kvctl)
  endif()
  add_custom_target(compare-${name}
    COMMAND ${program} compaction compare $<TARGET_FILE:${name}> ${ARGN}
    USES_TERMINAL VERBATIM)
  add_dependencies(compare-${name} ${name})
  if(NOT TARGET compare)
    add_custom_target(compare)
    set_target_properties(compare PROPERTIES KVHOST_COMPARES TRUE)
  endif()
  # The project may have a target of its own with this name.
  get_target_property(is_ours compare KVHOST_COMPARES)
  if(is_ours)
    add_dependencies(compare compare-${name})
  endif()
endfunction()

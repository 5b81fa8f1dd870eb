# kvhost_leave_out(PLUGIN REASON)
# Every build of all plugins repeats the reason, because the scripts hide what configuring prints.
add_custom_target(kvhost_left_out ALL)
function(kvhost_leave_out plugin reason)
  set(text "The plugin ${plugin} is left out, because ${reason}.")
  message(STATUS "${text}")
  add_custom_target(kvhost_left_out_${plugin} COMMAND ${CMAKE_COMMAND} -E echo "${text}"
    COMMENT "Skipping ${plugin}" VERBATIM)
  add_dependencies(kvhost_left_out kvhost_left_out_${plugin})
endfunction()

# One folder per plugin, or per kind of plugin.
file(GLOB rooms CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(room IN LISTS rooms)
  cmake_path(GET room PARENT_PATH folder)
  add_subdirectory(${folder})
endforeach()

# What scripts/run builds first: the plugins of the default node, of the README and of `kvctl init`.
add_custom_target(kvhost_default_node)
add_dependencies(kvhost_default_node kvhost kvctl transport-http transport-tcp transport-resp
  metrics-prometheus auth-static key-file key-command leveled tiered lazy-leveled time-window)

# One folder per plugin, or per kind of plugin.
file(GLOB rooms CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(room IN LISTS rooms)
  cmake_path(GET room PARENT_PATH folder)
  add_subdirectory(${folder})
endforeach()

# What scripts/run builds first: the plugins of the default node, of the README and of `kvctl init`.
add_custom_target(kvhost_default_node)
add_dependencies(kvhost_default_node kvhost kvctl transport-http transport-tcp transport-resp
  metrics-prometheus auth-static leveled tiered lazy-leveled time-window)

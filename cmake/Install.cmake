# What `cmake --install` lays out, and kvhost_node: all that a running node needs.
include(CMakePackageConfigHelpers)

add_custom_target(kvhost_node)
add_dependencies(kvhost_node kvhost_left_out)
# Where the host looks, seen from its own place. Not CMAKE_INSTALL_LIBDIR, which under /usr may be
# lib64 or name the machine.
set(plugin_dir lib/kvhost/plugins)
get_property(plugins GLOBAL PROPERTY KVHOST_PLUGIN_TARGETS)
foreach(plugin IN LISTS plugins)
  get_target_property(folder ${plugin} SOURCE_DIR)
  string(FIND ${folder} ${PROJECT_SOURCE_DIR}/plugins/ position)
  if(position EQUAL 0)
    add_dependencies(kvhost_node ${plugin})
    install(TARGETS ${plugin} LIBRARY DESTINATION ${plugin_dir})
  endif()
endforeach()
foreach(program kvhost kvctl)
  if(TARGET ${program})
    add_dependencies(kvhost_node ${program})
    install(TARGETS ${program} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
  endif()
endforeach()

install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR})
configure_file(${PROJECT_SOURCE_DIR}/cmake/install-licenses.cmake.in install-licenses.cmake @ONLY)
install(SCRIPT ${PROJECT_BINARY_DIR}/install-licenses.cmake)

# The SDK: find_package(kvhost) gives kvhost::sdk and kvhost_add_plugin().
set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/kvhost)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/sdk/include/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT sdk)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/sdk/conformance DESTINATION ${CMAKE_INSTALL_DATADIR}/kvhost
  COMPONENT sdk FILES_MATCHING PATTERN "*.hpp" PATTERN "*.cpp" PATTERN "*.md")
install(TARGETS kvhost_sdk EXPORT kvhost-targets)
# The manual, and the examples that the plugin guide refers to.
configure_file(${PROJECT_SOURCE_DIR}/cmake/install-manual.cmake.in install-manual.cmake @ONLY)
install(SCRIPT ${PROJECT_BINARY_DIR}/install-manual.cmake)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/examples DESTINATION ${CMAKE_INSTALL_DATADIR}/kvhost COMPONENT sdk)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/deploy/monitoring ${PROJECT_SOURCE_DIR}/deploy/kubernetes
  DESTINATION ${CMAKE_INSTALL_DATADIR}/kvhost)
install(EXPORT kvhost-targets NAMESPACE kvhost:: DESTINATION ${package_dir} COMPONENT sdk)
install(EXPORT kvhost-engine-targets NAMESPACE kvhost:: DESTINATION ${package_dir} COMPONENT sdk)
install(EXPORT kvhost-encryption-targets NAMESPACE kvhost:: DESTINATION ${package_dir} COMPONENT sdk)
configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/kvhost-config.cmake.in
  ${PROJECT_BINARY_DIR}/kvhost-config.cmake INSTALL_DESTINATION ${package_dir}
  NO_SET_AND_CHECK_MACRO NO_CHECK_REQUIRED_COMPONENTS_MACRO)
write_basic_package_version_file(${PROJECT_BINARY_DIR}/kvhost-config-version.cmake
  VERSION ${PROJECT_VERSION} COMPATIBILITY SameMajorVersion ARCH_INDEPENDENT)
install(FILES ${PROJECT_BINARY_DIR}/kvhost-config.cmake
  ${PROJECT_BINARY_DIR}/kvhost-config-version.cmake
  ${PROJECT_SOURCE_DIR}/cmake/Plugin.cmake ${PROJECT_SOURCE_DIR}/cmake/plugin.version
  DESTINATION ${package_dir} COMPONENT sdk)
# For builds without CMake, at a path that is the same on every system.
install(FILES ${PROJECT_SOURCE_DIR}/cmake/plugin.version
  DESTINATION ${CMAKE_INSTALL_DATADIR}/kvhost COMPONENT sdk)

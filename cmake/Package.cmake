# The Debian packages kvhost and kvhost-dev, which scripts/package builds.
set(debian ${PROJECT_SOURCE_DIR}/deploy/debian)

# `cmake --install` leaves this component out, because its files belong outside any prefix.
set(only_in_package COMPONENT system EXCLUDE_FROM_ALL)
install(FILES ${debian}/node.toml DESTINATION /etc/kvhost ${only_in_package})
install(FILES ${debian}/kvhost.service DESTINATION /lib/systemd/system ${only_in_package})
install(FILES ${debian}/logrotate DESTINATION /etc/logrotate.d RENAME kvhost ${only_in_package})
install(FILES ${debian}/lintian-overrides DESTINATION share/lintian/overrides RENAME kvhost
  ${only_in_package})
configure_file(${debian}/generate.cmake.in ${CMAKE_BINARY_DIR}/generate-help.cmake @ONLY)
install(SCRIPT ${CMAKE_BINARY_DIR}/generate-help.cmake ${only_in_package})

set(CPACK_GENERATOR DEB)
set(CPACK_SOURCE_GENERATOR "")
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
# Debian requires an address, and the project has none. Set your own if you distribute the packages.
set(CPACK_PACKAGE_CONTACT "The kvhost project <kvhost@example.org>" CACHE STRING
  "The maintainer of the Debian packages")
set(CPACK_PRE_BUILD_SCRIPTS ${debian}/changelog.cmake)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "distributed key-value store with plugins")
set(CPACK_COMPONENTS_ALL node system sdk)
set(CPACK_COMPONENT_NODE_GROUP server)
set(CPACK_COMPONENT_SYSTEM_GROUP server)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_ENABLE_COMPONENT_DEPENDS OFF)

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME kvhost)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION database)
set(CPACK_DEBIAN_SERVER_DESCRIPTION
  "kvhost stores ordered keys with TTLs, replicates them, and serves them over\nHTTP, the Redis protocol and a binary protocol. This package has the server,\nits plugins, the tool kvctl and the manual.")
set(CPACK_DEBIAN_SERVER_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_SERVER_PACKAGE_SUGGESTS "logrotate, rclone")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
  ${debian}/conffiles ${debian}/postinst ${debian}/prerm ${debian}/postrm)

set(CPACK_DEBIAN_SDK_PACKAGE_NAME kvhost-dev)
set(CPACK_DEBIAN_SDK_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_SDK_DESCRIPTION
  "This package has the plugin SDK, the C++ client library and example plugins.")
set(CPACK_DEBIAN_SDK_PACKAGE_DEPENDS "kvhost (>= ${PROJECT_VERSION})")
set(CPACK_DEBIAN_SDK_PACKAGE_RECOMMENDS "cmake, g++, make, libssl-dev")
include(CPack)

kvhost_add_plugin(service-backup SOURCES backup/plugin.cpp backup/backup_folder.cpp
  LIBRARIES Threads::Threads kvhost_warnings)
kvhost_add_plugin(service-changelog
  SOURCES changelog/plugin.cpp changelog/change_files.cpp changelog/follower.cpp
  LIBRARIES Threads::Threads kvhost_warnings)

find_package(Boost 1.81 REQUIRED COMPONENTS json)
file(GLOB sharding_sources CONFIGURE_DEPENDS sharding/*.cpp)
kvhost_add_plugin(service-sharding SOURCES ${sharding_sources}
  LIBRARIES kvhost::client Boost::json Threads::Threads kvhost_warnings)
kvhost_unity(service-sharding APART sharding/plugin.cpp)

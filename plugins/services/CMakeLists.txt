find_package(Boost 1.81 REQUIRED COMPONENTS json)

# kvctl uses this library too.
file(GLOB remote_sources CONFIGURE_DEPENDS backup/remote/*.cpp)
add_library(kvhost_backup_remote STATIC ${remote_sources})
kvhost_unity(kvhost_backup_remote)
kvhost_optimize(kvhost_backup_remote RELEASE -O1 DEV -Og)
target_include_directories(kvhost_backup_remote PUBLIC backup)
target_compile_options(kvhost_backup_remote PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
target_link_libraries(kvhost_backup_remote
  PUBLIC kvhost::sdk Boost::json PRIVATE PkgConfig::XXHASH kvhost_warnings)

file(GLOB backup_sources CONFIGURE_DEPENDS backup/*.cpp)
kvhost_add_plugin(service-backup SOURCES ${backup_sources}
  LIBRARIES kvhost_backup_remote Threads::Threads kvhost_warnings)
kvhost_unity(service-backup APART backup/plugin.cpp)
kvhost_optimize(service-backup RELEASE -O1 DEV -Og)

kvhost_add_plugin(service-changelog
  SOURCES changelog/plugin.cpp changelog/change_files.cpp changelog/follower.cpp
  LIBRARIES Boost::json Threads::Threads kvhost_warnings)

# The tests run everything but plugin.cpp without a host.
file(GLOB sharding_sources CONFIGURE_DEPENDS sharding/*.cpp)
list(FILTER sharding_sources EXCLUDE REGEX "/plugin.cpp$")
add_library(kvhost_sharding STATIC ${sharding_sources})
kvhost_unity(kvhost_sharding)
target_include_directories(kvhost_sharding PUBLIC sharding)
target_compile_definitions(kvhost_sharding PRIVATE KVHOST_SHARD_TRAIT="${KVHOST_SHARD_TRAIT}")
target_compile_options(kvhost_sharding PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_sharding
  PUBLIC kvhost::sdk kvhost::client Boost::json Threads::Threads PRIVATE kvhost_warnings)
kvhost_add_plugin(service-sharding SOURCES sharding/plugin.cpp
  LIBRARIES kvhost_sharding kvhost_warnings)

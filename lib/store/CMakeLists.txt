# The request-serving layer between the transports and the engine. Nothing here is installed.
find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(PkgConfig REQUIRED)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET GLOBAL libsodium)

file(GLOB_RECURSE sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_store STATIC ${sources})
add_library(kvhost::store ALIAS kvhost_store)
kvhost_unity(kvhost_store APART src/replica/state_machine_table.cpp)
kvhost_optimize(kvhost_store RELEASE -O3)
if(KVHOST_UNITY)
  file(GLOB replica_sources src/replica/*.cpp src/runtime/*.cpp)
  set_source_files_properties(${replica_sources} PROPERTIES UNITY_GROUP replica)
  file(GLOB access_sources src/access/*.cpp src/watch/*.cpp src/shard/*.cpp)
  set_source_files_properties(${access_sources} PROPERTIES UNITY_GROUP access)
endif()
target_include_directories(kvhost_store PUBLIC src)
target_link_libraries(kvhost_store
  PUBLIC kvhost::core kvhost::sdk kvhost::support kvhost::diagnosis Boost::json
  PRIVATE PkgConfig::SODIUM kvhost_warnings Threads::Threads)

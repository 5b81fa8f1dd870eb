find_package(PkgConfig REQUIRED)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET GLOBAL libsodium)
find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)

# The users file and its secrets, which `kvctl user` shares with the plugin.
add_library(kvhost_users_file STATIC secrets.cpp users_file.cpp)
kvhost_unity(kvhost_users_file)
kvhost_optimize(kvhost_users_file RELEASE -O1 DEV -Og)
target_include_directories(kvhost_users_file
  PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
target_compile_options(kvhost_users_file PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_users_file PUBLIC kvhost::sdk PRIVATE PkgConfig::SODIUM kvhost_warnings)

kvhost_add_plugin(auth-static SOURCES password_checker.cpp plugin.cpp
  LIBRARIES kvhost_users_file Threads::Threads kvhost_warnings)
kvhost_unity(auth-static)

find_package(PkgConfig REQUIRED)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET GLOBAL libsodium)
find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)

# The users and their secrets, which `kvctl user` and the host's stored users share with the plugin.
add_library(kvhost_users_file STATIC password_checker.cpp secrets.cpp user_table.cpp users_file.cpp)
kvhost_unity(kvhost_users_file)
kvhost_optimize(kvhost_users_file RELEASE -O1 DEV -Og)
target_include_directories(kvhost_users_file
  PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
target_compile_options(kvhost_users_file PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_users_file PUBLIC kvhost::sdk Threads::Threads
  PRIVATE PkgConfig::SODIUM kvhost_warnings)

kvhost_add_plugin(auth-static SOURCES plugin.cpp
  LIBRARIES kvhost_users_file Threads::Threads kvhost_warnings)
kvhost_unity(auth-static)

find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(OpenSSL 3 REQUIRED)
find_package(PkgConfig REQUIRED)
# The C++ build of Lua reports errors by exceptions, which run destructors.
pkg_check_modules(LUA REQUIRED IMPORTED_TARGET GLOBAL lua5.1-c++)
find_library(LUA_CJSON_LIBRARY lua5.1-cjson REQUIRED)
find_library(LUA_BITOP_LIBRARY lua5.1-bitop REQUIRED)

# Everything but the entry function, so that tests serve in process.
file(GLOB sources CONFIGURE_DEPENDS
  ${CMAKE_CURRENT_SOURCE_DIR}/wire/*.cpp ${CMAKE_CURRENT_SOURCE_DIR}/command/*.cpp
  ${CMAKE_CURRENT_SOURCE_DIR}/server/*.cpp ${CMAKE_CURRENT_SOURCE_DIR}/session/*.cpp
  ${CMAKE_CURRENT_SOURCE_DIR}/net/*.cpp ${CMAKE_CURRENT_SOURCE_DIR}/script/*.cpp)
add_library(kvhost_resp_server STATIC ${sources})
kvhost_unity(kvhost_resp_server APART command/connection_rows.cpp command/key_rows.cpp
  command/server_rows.cpp session/client_commands.cpp)
kvhost_optimize(kvhost_resp_server RELEASE -O3)
# At -O3, GCC 12 reports impossible overlaps inside std::string. Its other levels keep the warning.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  target_compile_options(kvhost_resp_server PRIVATE $<$<CONFIG:Release>:-Wno-restrict>)
endif()
# Clang 14 cannot compile coroutines with this check of UndefinedBehaviorSanitizer (LLVM bug 49689).
target_compile_options(kvhost_resp_server PRIVATE $<$<CXX_COMPILER_ID:Clang>:-fno-sanitize=function>)
target_include_directories(kvhost_resp_server PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
# One library's unique symbols must not tie it to another's (see kvhost_add_plugin).
target_compile_options(kvhost_resp_server PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_resp_server
  PUBLIC kvhost::sdk Threads::Threads PRIVATE Boost::json kvhost_warnings
    OpenSSL::Crypto ${LUA_CJSON_LIBRARY} ${LUA_BITOP_LIBRARY} PkgConfig::LUA)

kvhost_add_plugin(transport-resp SOURCES plugin.cpp LIBRARIES kvhost_resp_server kvhost_warnings)

# libjwt 3 has another API. Without an earlier version, this plugin is left out.
find_package(PkgConfig REQUIRED)
pkg_check_modules(JWT IMPORTED_TARGET GLOBAL libjwt<3)
if(NOT JWT_FOUND)
  message(STATUS "authenticator jwt: left out, because libjwt 1 or 2 is missing (apt-get install libjwt-dev)")
  return()
endif()
find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(OpenSSL 3 REQUIRED)

# Everything but the entry function, for the fuzzer.
add_library(kvhost_jwt STATIC verifier.cpp)
target_include_directories(kvhost_jwt PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_options(kvhost_jwt PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_jwt
  PUBLIC kvhost::sdk PRIVATE PkgConfig::JWT OpenSSL::Crypto Boost::json kvhost_warnings)

kvhost_add_plugin(auth-jwt SOURCES plugin.cpp LIBRARIES kvhost_jwt kvhost_warnings)

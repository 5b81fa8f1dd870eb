find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(OpenSSL 3 REQUIRED)

# Everything but the entry function, for the fuzzer.
add_library(kvhost_jwt STATIC key_file.cpp public_key.cpp verifier.cpp)
kvhost_unity(kvhost_jwt)
target_include_directories(kvhost_jwt PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_options(kvhost_jwt PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_jwt
  PUBLIC kvhost::sdk PRIVATE OpenSSL::Crypto Boost::json kvhost_warnings)

kvhost_add_plugin(auth-jwt SOURCES plugin.cpp LIBRARIES kvhost_jwt kvhost_warnings)

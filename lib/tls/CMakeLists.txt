# OpenSSL behind small classes, for the network service, the host, the client and kvctl.
find_package(OpenSSL 3 REQUIRED)

add_library(kvhost_tls STATIC
  src/authority.cpp src/certificates.cpp src/context.cpp src/go_rules.cpp src/session.cpp
  src/verification.cpp)
add_library(kvhost::tls ALIAS kvhost_tls)
kvhost_unity(kvhost_tls)
target_include_directories(kvhost_tls PUBLIC include)
target_link_libraries(kvhost_tls PUBLIC kvhost::sdk PRIVATE OpenSSL::SSL kvhost_warnings)

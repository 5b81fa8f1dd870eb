# The certificates, stored users and audit log of a node. Nothing here is installed.
file(GLOB sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_security STATIC ${sources})
add_library(kvhost::security ALIAS kvhost_security)
kvhost_unity(kvhost_security)
target_include_directories(kvhost_security PUBLIC include)
target_link_libraries(kvhost_security
  PUBLIC kvhost::store kvhost::net kvhost::tls kvhost_users_file
  PRIVATE kvhost_warnings Threads::Threads)

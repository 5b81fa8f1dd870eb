# The host service kvhost.net/1. Nothing here is installed.
find_package(Boost 1.81 REQUIRED)

file(GLOB sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_net STATIC ${sources})
add_library(kvhost::net ALIAS kvhost_net)
kvhost_unity(kvhost_net)
target_include_directories(kvhost_net PUBLIC include PRIVATE src)
# The hooks change Asio's inline functions. Its namespace is renamed, so that the linker cannot
# replace them with those of other code that uses Asio.
target_compile_definitions(kvhost_net PRIVATE
  BOOST_ASIO_NO_DEPRECATED BOOST_ASIO_CUSTOM_HANDLER_TRACKING="reactor_hooks.hpp" asio=kvhost_asio)
target_link_libraries(kvhost_net
  PUBLIC kvhost::sdk kvhost::support kvhost::tls PRIVATE Boost::headers Threads::Threads kvhost_warnings)

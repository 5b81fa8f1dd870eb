# Private helpers that several layers share. Nothing here is installed.
file(GLOB sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_support STATIC ${sources})
add_library(kvhost::support ALIAS kvhost_support)
kvhost_unity(kvhost_support)
target_include_directories(kvhost_support PUBLIC include)
target_link_libraries(kvhost_support PUBLIC kvhost::sdk PRIVATE kvhost_warnings)

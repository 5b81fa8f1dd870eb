# The life of a node's data directory. Nothing here is installed.
file(GLOB sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_datadir STATIC ${sources})
add_library(kvhost::datadir ALIAS kvhost_datadir)
kvhost_unity(kvhost_datadir)
target_include_directories(kvhost_datadir PUBLIC include)
target_link_libraries(kvhost_datadir PUBLIC kvhost::store PRIVATE kvhost_warnings)

# How a node notices a bad disk, and heals. Nothing here is installed.
file(GLOB sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_health STATIC ${sources})
add_library(kvhost::health ALIAS kvhost_health)
kvhost_unity(kvhost_health)
target_include_directories(kvhost_health PUBLIC include)
target_link_libraries(kvhost_health PUBLIC kvhost::datadir PRIVATE kvhost_warnings)

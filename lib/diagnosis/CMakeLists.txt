# How a node describes itself, and what doctor concludes from that. Nothing here is installed.
find_package(Boost 1.81 REQUIRED COMPONENTS json)

file(GLOB sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_findings STATIC ${sources})
add_library(kvhost::diagnosis ALIAS kvhost_findings)
kvhost_unity(kvhost_findings)
target_include_directories(kvhost_findings PUBLIC include)
target_link_libraries(kvhost_findings PUBLIC kvhost::support Boost::json PRIVATE kvhost_warnings)

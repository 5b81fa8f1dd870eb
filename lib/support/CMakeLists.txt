# Private helpers that several layers share. Nothing here is installed.
file(GLOB sources CONFIGURE_DEPENDS src/*.cpp)
add_library(kvhost_support STATIC ${sources})
add_library(kvhost::support ALIAS kvhost_support)
kvhost_unity(kvhost_support)
target_include_directories(kvhost_support PUBLIC include)
target_link_libraries(kvhost_support PUBLIC kvhost::sdk PRIVATE kvhost_warnings)

# Separate, so that the other helpers need no Boost.JSON.
find_package(Boost 1.81 REQUIRED COMPONENTS json)
add_library(kvhost_findings STATIC src/json/findings.cpp src/json/json_path.cpp
  src/json/json_struct.cpp src/json/cluster_view.cpp src/json/cluster_findings.cpp
  src/json/disk_findings.cpp src/json/newest_data.cpp)
kvhost_unity(kvhost_findings)
target_link_libraries(kvhost_findings PUBLIC kvhost::support Boost::json PRIVATE kvhost_warnings)

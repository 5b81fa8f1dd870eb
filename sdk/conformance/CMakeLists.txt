# The checks that `kvctl plugin validate` runs. Sources of their own, on the sdk alone: they are
# installed for authors who want to step through one.
file(GLOB conformance_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
add_library(kvhost_conformance STATIC ${conformance_sources})
kvhost_unity(kvhost_conformance)
kvhost_optimize(kvhost_conformance RELEASE -Og DEV -Og)
add_library(kvhost::conformance ALIAS kvhost_conformance)
target_include_directories(kvhost_conformance INTERFACE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(kvhost_conformance
  PUBLIC kvhost::sdk Threads::Threads PRIVATE kvhost_warnings ${CMAKE_DL_LIBS})

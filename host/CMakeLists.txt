# The host: the library that reads node.toml, loads plugins and wires them around the core, and the
# program over it.
find_package(Boost 1.81 REQUIRED COMPONENTS filesystem program_options json)
find_package(spdlog REQUIRED)
find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)

# Texts that the program carries: the default configuration, and the aliases of --set.
function(kvhost_embed_text source symbol output)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  file(READ ${source} KVHOST_EMBEDDED_TEXT)
  set(KVHOST_EMBEDDED_SYMBOL ${symbol})
  configure_file(${CMAKE_CURRENT_SOURCE_DIR}/src/config/embedded_text.cpp.in ${output} @ONLY)
endfunction()
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
kvhost_embed_text(${CMAKE_CURRENT_SOURCE_DIR}/src/config/default_config.toml
  kDefaultConfigText ${generated}/default_config.cpp)
kvhost_embed_text(${CMAKE_CURRENT_SOURCE_DIR}/src/config/command_aliases.toml
  kCommandAliasesText ${generated}/command_aliases.cpp)

file(GLOB_RECURSE KVHOST_HOST_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.cpp)
add_library(kvhost_host STATIC ${KVHOST_HOST_SOURCES}
  ${generated}/default_config.cpp ${generated}/command_aliases.cpp)
kvhost_unity(kvhost_host BY_FOLDER APART
  src/config/address.cpp src/config/config_file.cpp src/metrics/replication_metrics.cpp)
add_library(kvhost::host ALIAS kvhost_host)
target_include_directories(kvhost_host
  PUBLIC include
  PRIVATE src ${TOMLPLUSPLUS_INCLUDE_DIR})
target_link_libraries(kvhost_host
  PUBLIC kvhost::core kvhost::encryption kvhost::sdk kvhost::store kvhost::net kvhost::tls kvhost::support
    kvhost::security kvhost::datadir kvhost::health
  PRIVATE kvhost_warnings kvhost_commit Boost::filesystem Boost::program_options Boost::json
    spdlog::spdlog Threads::Threads ${CMAKE_DL_LIBS})

add_executable(kvhost main.cpp)
target_include_directories(kvhost PRIVATE src)
target_link_libraries(kvhost PRIVATE kvhost_host kvhost_warnings)
target_link_libraries(kvhost PRIVATE ${KVHOST_ALLOCATOR})
install(TARGETS kvhost RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

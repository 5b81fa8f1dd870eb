# The LSM engine: no Boost, spdlog or TOML++ here. The prefixes name cache variables, which an
# enclosing project shares.
pkg_check_modules(KVHOST_LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(KVHOST_ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(KVHOST_XXHASH REQUIRED IMPORTED_TARGET libxxhash)

# Every source under src/, so that parts can grow without touching this file.
file(GLOB_RECURSE KVHOST_CORE_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.cpp)
add_library(kvhost_core STATIC ${KVHOST_CORE_SOURCES})
kvhost_unity(kvhost_core BY_FOLDER APART src/base/wide_hash.cpp src/engine/memtable_insert.cpp
  src/log/segment_reader.cpp src/verify/manifest_state.cpp)
kvhost_optimize(kvhost_core RELEASE -O3)
add_library(kvhost::core ALIAS kvhost_core)
target_include_directories(kvhost_core
  PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
  PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
target_link_libraries(kvhost_core PUBLIC kvhost::sdk Threads::Threads
  PRIVATE $<BUILD_INTERFACE:kvhost_warnings> $<BUILD_INTERFACE:PkgConfig::KVHOST_LZ4>
    $<BUILD_INTERFACE:PkgConfig::KVHOST_ZSTD> $<BUILD_INTERFACE:PkgConfig::KVHOST_XXHASH>
    $<INSTALL_INTERFACE:kvhost::engine_libraries>)

add_library(kvhost::engine ALIAS kvhost_core)
set_target_properties(kvhost_core PROPERTIES EXPORT_NAME engine)
if(NOT KVHOST_CORE_ONLY)
  install(TARGETS kvhost_core EXPORT kvhost-engine-targets ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR}
    COMPONENT sdk)
  install(DIRECTORY include/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT sdk)
endif()

# Only this optional library needs OpenSSL. It defines add_key().
find_package(OpenSSL 3 QUIET COMPONENTS Crypto)
if(TARGET OpenSSL::Crypto)
  add_library(kvhost_encryption STATIC encryption/aes_ctr.cpp)
  add_library(kvhost::encryption ALIAS kvhost_encryption)
  kvhost_optimize(kvhost_encryption RELEASE -O3)
  set_target_properties(kvhost_encryption PROPERTIES EXPORT_NAME encryption)
  target_include_directories(kvhost_encryption PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
  target_link_libraries(kvhost_encryption PUBLIC kvhost_core
    PRIVATE OpenSSL::Crypto $<BUILD_INTERFACE:kvhost_warnings>)
  if(NOT KVHOST_CORE_ONLY)
    install(TARGETS kvhost_encryption EXPORT kvhost-encryption-targets
      ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT sdk)
  endif()
endif()

include(CheckCXXSymbolExists)
set(CMAKE_REQUIRED_LIBRARIES PkgConfig::KVHOST_XXHASH)
check_cxx_symbol_exists(XXH3_64bits_withSeed_dispatch xxh_x86dispatch.h KVHOST_XXHASH_DISPATCHES)
# A sanitizer would not see the library read beyond a buffer.
if(KVHOST_XXHASH_DISPATCHES AND NOT KVHOST_SANITIZED)
  set_source_files_properties(src/base/wide_hash.cpp PROPERTIES COMPILE_DEFINITIONS KVHOST_XXHASH_DISPATCHES)
endif()

# Language level, build types and the tools that are picked up when they are there.
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)

# An enclosing project chooses the build type, its flags and the tools itself.
if(PROJECT_IS_TOP_LEVEL)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Dev, Debug, Release" FORCE)
  endif()
  # Dev: what the tests run on. Assertions on, debug lines, quick to build.
  set(CMAKE_CXX_FLAGS_DEV "-O1 -g1")
  set(CMAKE_C_FLAGS_DEV "-O1 -g1")
  # Release keeps KVHOST_ASSERT (it does not use NDEBUG). The engine raises its own level to -O3.
  # The line tables of -g1 let addr2line decode a crash. The packages ship them separately.
  set(CMAKE_CXX_FLAGS_RELEASE "-O2 -g1 -DNDEBUG")
  set(CMAKE_C_FLAGS_RELEASE "-O2 -g1 -DNDEBUG")

  find_program(KVHOST_CCACHE ccache)
  if(KVHOST_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
    set(CMAKE_CXX_COMPILER_LAUNCHER ${KVHOST_CCACHE})
    set(CMAKE_C_COMPILER_LAUNCHER ${KVHOST_CCACHE})
  endif()
  add_link_options(-Wl,--build-id)
  find_program(KVHOST_MOLD mold)
  if(KVHOST_MOLD)
    add_link_options(-fuse-ld=mold)
  endif()
elseif(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  # This applies to the targets of kvhost only.
  string(PREPEND CMAKE_CXX_FLAGS "-O2 -DNDEBUG ")
endif()

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)

# Everything lands where the host looks first: programs in bin, plugins in lib/kvhost/plugins.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
set(KVHOST_PLUGIN_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib/kvhost/plugins)

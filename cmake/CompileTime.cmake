# What keeps the build short. docs/decisions/0009-build-time.md gives the reasons and the figures.
option(KVHOST_UNITY "Compile many sources as one translation unit" ON)

# A unity source includes its files by absolute path. Keep that path out of __FILE__, so that the
# compiler cache serves every checkout.
add_compile_options(-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)

# kvhost_unity(TARGET [BY_FOLDER] [APART file…])
#
# Compiles the sources that the target has so far as one translation unit, or as one per folder. The
# files of a unit share their anonymous namespaces and macros. List a file under APART if it defines
# a file-local name that another file defines too, or if it configures a library with macros.
function(kvhost_unity target)
  cmake_parse_arguments(PARSE_ARGV 1 UNITY BY_FOLDER "" APART)
  if(NOT KVHOST_UNITY)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  # GCC takes an included source for a header, where it warns of members of file-local types.
  target_compile_options(${target} PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-Wno-subobject-linkage>)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "\\.cpp$")
  foreach(source IN LISTS sources)
    set(group all)
    if(UNITY_BY_FOLDER)
      cmake_path(GET source PARENT_PATH folder)
      cmake_path(GET folder FILENAME group)
    endif()
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
  set_source_files_properties(${UNITY_APART} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# kvhost_optimize(TARGET [RELEASE level] [DEV level])
#
# Overrides the optimisation level of the build type. -Og compiles in half the time of -O3.
function(kvhost_optimize target)
  cmake_parse_arguments(PARSE_ARGV 1 LEVEL "" "RELEASE;DEV" "")
  target_compile_options(${target} PRIVATE
    $<$<CONFIG:Release>:${LEVEL_RELEASE}> $<$<CONFIG:Dev>:${LEVEL_DEV}>)
endfunction()

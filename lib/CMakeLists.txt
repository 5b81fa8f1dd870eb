# The private libraries. Each depends only on earlier ones, and none is installed.
foreach(library support diagnosis tls store datadir healing net security)
  add_subdirectory(${library})
endforeach()

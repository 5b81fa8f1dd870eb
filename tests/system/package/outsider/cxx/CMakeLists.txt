# Four plugins as somebody else writes them, from docs/extending and the installed package alone.
cmake_minimum_required(VERSION 3.25)
project(outsider LANGUAGES CXX)
find_package(kvhost REQUIRED)

foreach(plugin even-runs tab-lines primary-backup json-page)
  kvhost_add_plugin(${plugin} SOURCES ${plugin}.cpp)
endforeach()
enable_testing()
foreach(plugin even-runs tab-lines primary-backup json-page)
  kvhost_validate_plugin(${plugin})
endforeach()

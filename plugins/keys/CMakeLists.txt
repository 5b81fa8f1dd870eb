add_library(kvhost_key_lines STATIC key_lines.cpp)
target_include_directories(kvhost_key_lines PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_options(kvhost_key_lines PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)
target_link_libraries(kvhost_key_lines PUBLIC kvhost::sdk PRIVATE kvhost_warnings)

kvhost_add_plugin(key-file SOURCES key_file.cpp LIBRARIES kvhost_key_lines kvhost_warnings)
kvhost_add_plugin(key-command SOURCES key_command.cpp LIBRARIES kvhost_key_lines kvhost_warnings)

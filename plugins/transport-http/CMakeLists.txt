find_package(Boost 1.81 REQUIRED COMPONENTS json)

file(GLOB console CONFIGURE_DEPENDS console/*.html console/*.css console/*.js console/*.svg)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${console})
foreach(file IN LISTS console)
  cmake_path(GET file FILENAME name)
  file(READ ${file} text)
  string(APPEND CONSOLE_FILES "    {\"${name}\", R\"~~~~(${text})~~~~\"},\n")
endforeach()
set(console_source ${CMAKE_CURRENT_BINARY_DIR}/console_files.cpp)
configure_file(api/console_files.cpp.in ${console_source} @ONLY)

# The JSON documents that kvctl shares.
add_library(kvhost_http_documents STATIC document/batch.cpp document/json_body.cpp document/replies.cpp)
kvhost_unity(kvhost_http_documents APART document/json_body.cpp)
kvhost_optimize(kvhost_http_documents RELEASE -O3)
target_include_directories(kvhost_http_documents PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(kvhost_http_documents PUBLIC kvhost::sdk Boost::json PRIVATE kvhost_warnings)
target_compile_options(kvhost_http_documents PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)

# Everything but the entry, so that tests use the classes themselves.
file(GLOB sources CONFIGURE_DEPENDS text/*.cpp message/*.cpp api/*.cpp session/*.cpp net/*.cpp)
add_library(transport_http STATIC ${sources} ${console_source})
kvhost_unity(transport_http APART api/range_query.cpp session/leader_redirect.cpp
  ${console_source})
kvhost_optimize(transport_http RELEASE -O3)
target_include_directories(transport_http PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(transport_http PUBLIC
  BOOST_BEAST_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
target_link_libraries(transport_http
  PUBLIC kvhost_http_documents kvhost::sdk Boost::headers Boost::json Threads::Threads PRIVATE kvhost_warnings)
target_compile_options(transport_http PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)

kvhost_add_plugin(transport-http SOURCES plugin.cpp LIBRARIES transport_http)

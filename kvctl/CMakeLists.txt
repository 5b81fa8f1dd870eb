# The command line: a library that tests run in process, and the program over it.
find_package(Boost 1.81 REQUIRED COMPONENTS program_options json)

# kvctl_embed_template(folder function): the folder's files as a table of texts.
function(kvctl_embed_template folder function output)
  file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${folder} ${folder}/*)
  set(KVCTL_TEMPLATE_FUNCTION ${function})
  set(KVCTL_TEMPLATE_ENTRIES)
  foreach(file IN LISTS files)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${folder}/${file})
    file(READ ${folder}/${file} text)
    string(APPEND KVCTL_TEMPLATE_ENTRIES
      "    {\"${file}\", R\"~~~~(${text})~~~~\"},\n")
  endforeach()
  file(READ ${CMAKE_CURRENT_SOURCE_DIR}/src/plugin/template_text.cpp.in frame)
  string(REPLACE "@KVCTL_TEMPLATE_FUNCTION@" "${function}" frame "${frame}")
  string(REPLACE "@KVCTL_TEMPLATE_ENTRIES@" "${KVCTL_TEMPLATE_ENTRIES}" frame "${frame}")
  file(WRITE ${output}.new "${frame}")
  file(COPY_FILE ${output}.new ${output} ONLY_IF_DIFFERENT)
endfunction()
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(templates)
foreach(kind compaction transport replication metrics authenticator service filter keys)
  kvctl_embed_template(${CMAKE_CURRENT_SOURCE_DIR}/templates/${kind} ${kind}_template
    ${generated}/${kind}_template.cpp)
  list(APPEND templates ${generated}/${kind}_template.cpp)
endforeach()
# `kvctl init --kubernetes --encrypt` writes a copy of the manifests.
kvctl_embed_template(${PROJECT_SOURCE_DIR}/deploy/kubernetes kubernetes_template
  ${generated}/kubernetes_template.cpp)
list(APPEND templates ${generated}/kubernetes_template.cpp)

find_library(HIREDIS_LIBRARY hiredis REQUIRED)
file(GLOB_RECURSE KVCTL_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.cpp)
add_library(kvhost_kvctl STATIC ${KVCTL_SOURCES} ${templates})
kvhost_unity(kvhost_kvctl BY_FOLDER APART ${templates})
kvhost_optimize(kvhost_kvctl RELEASE -O1 DEV -Og)
target_include_directories(kvhost_kvctl PUBLIC src)
target_link_libraries(kvhost_kvctl
  PUBLIC kvhost::client kvhost::sdk kvhost::diagnosis kvhost_http_documents Boost::json
  PRIVATE kvhost_warnings kvhost::conformance kvhost::core kvhost::host kvhost::support
    kvhost::tls kvhost_commit kvhost_users_file kvhost_backup_remote Boost::program_options ${HIREDIS_LIBRARY})

add_executable(kvctl main.cpp)
target_link_libraries(kvctl PRIVATE kvhost_kvctl kvhost::host kvhost_warnings)

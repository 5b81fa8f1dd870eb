find_package(prometheus-cpp CONFIG REQUIRED)

# Everything but the entry, so that tests use the classes themselves.
add_library(metrics_prometheus STATIC
  prometheus_exporter.cpp registry_collectable.cpp scrape_server.cpp)
kvhost_unity(metrics_prometheus)
target_include_directories(metrics_prometheus PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(metrics_prometheus
  PUBLIC kvhost::sdk prometheus-cpp::pull Threads::Threads PRIVATE kvhost_warnings)
target_compile_options(metrics_prometheus PRIVATE
  $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-gnu-unique>)

kvhost_add_plugin(metrics-prometheus SOURCES plugin.cpp LIBRARIES metrics_prometheus)

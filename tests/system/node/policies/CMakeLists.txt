# Policies as real plugins: hostile ones against a model of the data, and all of them switched on a
# node under load.
if(TARGET kvhost AND TARGET kvhost_client)
  find_package(Boost 1.81 REQUIRED COMPONENTS json)
  kvhost_add_test(test_policies FOLDERS . LIBRARIES kvhost::host kvhost_client kvhost_test_support
    kvhost_test_nodes Boost::json LABELS process)
  target_sources(test_policies PRIVATE ${PROJECT_SOURCE_DIR}/tests/model/model_runner.cpp
    ${PROJECT_SOURCE_DIR}/tests/model/model_past.cpp ${PROJECT_SOURCE_DIR}/tests/model/model_play.cpp)
  target_include_directories(test_policies PRIVATE ${PROJECT_SOURCE_DIR}/host/src
    ${PROJECT_SOURCE_DIR}/tests/model)
  add_dependencies(test_policies kvhost kvhost_test_plugins leveled tiered lazy-leveled time-window
    transport-tcp)
endif()

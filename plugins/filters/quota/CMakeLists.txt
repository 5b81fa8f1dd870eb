find_package(Boost 1.81 REQUIRED COMPONENTS json)

kvhost_add_plugin(filter-quota SOURCES plugin.cpp rate_limits.cpp size_limits.cpp size_meter.cpp
  LIBRARIES Boost::json Threads::Threads kvhost_warnings)
kvhost_unity(filter-quota)

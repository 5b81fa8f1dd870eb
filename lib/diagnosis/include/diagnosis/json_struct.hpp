// Converts between JSON and the structs of a node's sections. BOOST_DESCRIBE_STRUCT lists the
// members of a struct, and their names are the names in the JSON, so a released member must not be
// renamed.
//
// Threads:   any.
// Errors:    none. A node of another release may lack any member, so a member that is missing or
//            has another type keeps its default. Unknown members are ignored.
#pragma once

#include <boost/describe/class.hpp>
#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace kvhost::support {

// Written as null when it is empty, whereas an empty std::optional is left out.
template <typename T>
struct Nullable : std::optional<T> {};

// An object whose names are data, in the writer's order.
template <typename T>
using ByName = std::vector<std::pair<std::string, T>>;

// Returns an empty value if the name is missing.
template <typename T>
T value_named(const ByName<T>& all, const std::string& name) {
  for (const auto& one : all) {
    if (one.first == name) return one.second;
  }
  return {};
}

// JSON from a plugin. The node writes `verbatim`, and a reader gets the members that T knows.
template <typename T>
struct FromPlugin : T {
  std::optional<boost::json::value> verbatim;
};

// json_struct.cpp instantiates both for each section, so that the conversions are compiled once.
template <typename T>
boost::json::value to_json(const T& from);
// A std::string takes any value, as prose_of() renders it.
template <typename T>
T from_json(const boost::json::value& from);

}  // namespace kvhost::support

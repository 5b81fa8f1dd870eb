// Reads the JSON with which a node describes itself. A node of another release may lack any member,
// so a missing member is never an error.
//
// Threads:   any.
#pragma once

#include <boost/json.hpp>
#include <initializer_list>
#include <string>
#include <vector>

namespace kvhost::support {

using JsonPath = std::initializer_list<const char*>;

// Each returns null, 0 or something empty if the member is missing or has another type.
const boost::json::value* member_of(const boost::json::value& from, JsonPath path);
double number_at(const boost::json::value& from, JsonPath path);
const boost::json::array& array_at(const boost::json::value& from, JsonPath path);
std::string text_at(const boost::json::value& from, JsonPath path);  // as prose

// Joins the elements of an array, and reduces an error object to its message. Null is empty.
std::string prose_of(const boost::json::value& value);
std::string prose_of(const std::vector<std::string>& texts);

}  // namespace kvhost::support

// Reads the store's sections, in which any member may be absent. A path is a JSON pointer.
//
// Threads:   any.
#pragma once

#include <boost/json.hpp>
#include <span>
#include <string_view>

namespace kvhost::resp {

// Null if the text is not JSON.
inline boost::json::value parse_section(std::string_view text) {
  boost::system::error_code failure;
  boost::json::value value = boost::json::parse({text.data(), text.size()}, failure);
  return failure ? boost::json::value() : value;
}

inline const boost::json::value* value_at(const boost::json::value& root, std::string_view path) {
  boost::system::error_code failure;
  return root.find_pointer({path.data(), path.size()}, failure);
}

inline std::string_view text_at(const boost::json::value& root, std::string_view path) {
  const boost::json::value* const found = value_at(root, path);
  if (found == nullptr || !found->is_string()) return {};
  return {found->get_string().data(), found->get_string().size()};
}

inline std::span<const boost::json::value> items_at(const boost::json::value& root,
                                                    std::string_view path) {
  const boost::json::value* const found = value_at(root, path);
  if (found == nullptr || !found->is_array()) return {};
  return {found->get_array().data(), found->get_array().size()};
}

inline bool is_at(const boost::json::value& root, std::string_view path, bool wanted) {
  const boost::json::value* const found = value_at(root, path);
  return found != nullptr && found->is_bool() && found->get_bool() == wanted;
}

}  // namespace kvhost::resp

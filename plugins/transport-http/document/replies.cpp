#include "document/replies.hpp"

#include <array>
#include <charconv>

#include "kvhost/base64.hpp"
#include "kvhost/utf8.hpp"

namespace kvhost::http {
namespace {

namespace json = boost::json;

std::string plain_value(const json::value& value) {
  if (value.is_object()) return plain_json(value.get_object());
  if (value.is_array()) {
    std::string text = "[";
    for (const json::value& element : value.get_array()) {
      if (text.size() > 1) text += ',';
      text += plain_value(element);
    }
    return text + ']';
  }
  if (!value.is_double()) return json::serialize(value);
  std::array<char, 400> digits;  // enough for any double in fixed notation
  const auto written = std::to_chars(digits.data(), digits.data() + digits.size(),
                                     value.get_double(), std::chars_format::fixed);
  return {digits.data(), written.ptr};
}

}  // namespace

void put_bytes(json::object& object, const std::string& name, std::string_view bytes) {
  if (is_utf8(bytes)) {
    object[name] = json::string(bytes);
  } else {
    object[name + "_base64"] = encode_base64(bytes);
  }
}

std::string plain_json(const json::object& object) {
  std::string text = "{";
  for (const auto& member : object) {
    if (text.size() > 1) text += ',';
    text += json::serialize(member.key()) + ':';
    text += plain_value(member.value());
  }
  return text + '}';
}

json::object lease_json(const LeaseInfo& lease, bool with_keys) {
  json::object members{{"id", lease.id},
                       {"ttl", static_cast<double>(lease.ttl_ms) / 1000},
                       {"remaining", static_cast<double>(lease.remaining_ms) / 1000}};
  if (!with_keys) return members;
  json::array& keys = members["keys"].emplace_array();
  for (const LeaseKey& one : lease.keys) {
    json::object& key = keys.emplace_back(json::object()).get_object();
    put_bytes(key, "key", one.key);
    if (one.space != 0) key["space"] = one.space;
  }
  return members;
}

json::object lease_list_json(const std::vector<LeaseInfo>& leases) {
  json::object members;
  json::array& list = members["leases"].emplace_array();
  for (const LeaseInfo& lease : leases) list.push_back(lease_json(lease));
  return members;
}

}  // namespace kvhost::http

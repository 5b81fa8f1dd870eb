#include "diagnosis/json_path.hpp"

namespace kvhost::support {

namespace json = boost::json;

std::string prose_of(const json::value& value) {
  if (value.is_null()) return {};
  if (value.is_string()) return std::string(value.get_string());
  if (!value.is_structured()) return json::serialize(value);
  if (const auto* message = member_of(value, {"message"})) return prose_of(*message);
  std::string text;
  const auto append = [&](const std::string& part) { text += (text.empty() ? "" : "; ") + part; };
  if (value.is_array()) {
    for (const auto& element : value.get_array()) append(prose_of(element));
  } else {
    for (const auto& member : value.get_object()) {
      append(std::string(member.key()) + ": " + prose_of(member.value()));
    }
  }
  return text;
}

std::string prose_of(const std::vector<std::string>& texts) {
  return prose_of(json::array(texts.begin(), texts.end()));
}

const json::value* member_of(const json::value& from, JsonPath path) {
  const json::value* at = &from;
  for (const char* const name : path) {
    at = at->is_object() ? at->get_object().if_contains(name) : nullptr;
    if (at == nullptr) return nullptr;
  }
  return at;
}

double number_at(const json::value& from, JsonPath path) {
  const json::value* const value = member_of(from, path);
  if (value == nullptr || !value->is_number()) return 0;
  boost::system::error_code failure;
  return value->to_number<double>(failure);
}

const json::array& array_at(const json::value& from, JsonPath path) {
  static const json::array kEmpty;
  const json::value* const value = member_of(from, path);
  return value != nullptr && value->is_array() ? value->get_array() : kEmpty;
}

std::string text_at(const json::value& from, JsonPath path) {
  const json::value* const value = member_of(from, path);
  return value == nullptr ? std::string() : prose_of(*value);
}

}  // namespace kvhost::support

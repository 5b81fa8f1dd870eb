#include "transfer/json_text.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::kvctl {
namespace {

bool is_json_space(int byte) { return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n'; }

// The offset after the string that begins at `start`.
std::size_t end_of_string(std::string_view text, std::size_t start) {
  std::size_t at = start + 1;
  while (at < text.size() && text[at] != '"') at += text[at] == '\\' ? 2 : 1;
  return at + 1;
}

}  // namespace

std::vector<JsonMember> split_members(std::string_view object) {
  std::vector<JsonMember> members;
  std::string part;
  std::ptrdiff_t depth = 0;
  for (std::size_t at = 1; at < object.size() && depth >= 0;) {
    const char byte = object[at];
    const std::size_t end = byte == '"' ? end_of_string(object, at) : at + 1;
    if (byte == '{' || byte == '[') ++depth;
    if (byte == '}' || byte == ']') --depth;
    if (depth == 0 && byte == ':') {
      members.push_back({std::exchange(part, {}), {}});
    } else if (depth < 0 || (depth == 0 && byte == ',')) {
      if (!members.empty()) members.back().value = std::exchange(part, {});
    } else if (!is_json_space(byte)) {
      part += object.substr(at, end - at);
    }
    at = end;
  }
  if (depth > 0 && !members.empty()) members.back().value = std::move(part);
  return members;
}

// Returns false if the byte does not belong to the object.
bool ObjectText::add(int byte) {
  // A line that was cut short ends before the next object.
  const bool is_next_object =
      byte == '{' && !is_in_string_ && depth_ > 0 && last_ != ':' && last_ != ',' && last_ != '[';
  has_ended_ = has_ended_ || byte == TextInput::kEnd || is_next_object ||
               (byte == '\n' && (is_in_string_ || depth_ == 0));
  if (has_ended_) return false;
  text_ += static_cast<char>(byte);
  if (is_escaped_) syntax_bytes_ += byte == 'u' ? 5 : 1;
  if (!is_in_string_ && is_json_space(byte)) ++syntax_bytes_;
  if (is_in_string_) {
    is_in_string_ = is_escaped_ || byte != '"';
    is_escaped_ = !is_escaped_ && byte == '\\';
  } else if (!is_json_space(byte)) {
    last_ = static_cast<char>(byte);
    is_in_string_ = byte == '"';
    if (is_in_string_) string_start_ = text_.size() - 1;
    if (byte == '{') ++depth_;
    if (byte == '}' && depth_ > 0) has_ended_ = --depth_ == 0;
  }
  return true;
}

std::string_view ObjectText::take(TextInput& input, std::size_t most_bytes, bool stops_at_list) {
  for (; !has_ended_ && !has_reached(most_bytes); input.get()) {
    reserve_if_large(text_, most_bytes);
    const int byte = input.peek();
    if (stops_at_list && byte == '[' && !is_in_string_ && depth_ == 1 && last_ == ':') {
      const std::string_view name = std::string_view(text_).substr(string_start_);
      if (name.starts_with(R"("items")")) return "items";
      if (name.starts_with(R"("kvs")")) return "kvs";
    }
    if (!add(byte)) break;
  }
  return {};
}

bool ObjectText::has_reached(std::size_t most_bytes) const {
  // An escape takes up to six bytes for one, and white space gets no more than that.
  return text_.size() >= most_bytes + std::min(syntax_bytes_, 5 * most_bytes);
}

std::string ObjectText::with_preview(TextInput& input, std::size_t most_bytes) const {
  ObjectText copy = *this;
  for (std::size_t ahead = 0; ahead < most_bytes && !copy.has_ended_; ++ahead)
    copy.add(input.peek(ahead));
  return std::move(copy.text_);
}

void ObjectText::add_empty_list() {
  add('[');
  add(']');
}

}  // namespace kvhost::kvctl

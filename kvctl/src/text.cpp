#include "text.hpp"

#include <algorithm>
#include <array>
#include <cstdio>

#include "kvhost/size_text.hpp"
#include "kvhost/utf8.hpp"
#include "support/strict_base64.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

std::string scalar_text(const json::value& value) {
  if (value.is_string()) return printable(std::string_view(value.get_string()));
  if (!value.is_double()) return json::serialize(value);
  std::array<char, 32> buffer{};
  const int length = std::snprintf(buffer.data(), buffer.size(), "%g", value.get_double());
  return {buffer.data(), static_cast<std::size_t>(length)};
}

void flatten_into(const json::value& value, const std::string& path,
                  std::vector<std::vector<std::string>>& rows) {
  if (value.is_object() && !value.get_object().empty()) {
    for (const auto& member : value.get_object()) {
      const std::string name(member.key());
      flatten_into(member.value(), path.empty() ? name : path + "." + name, rows);
    }
  } else if (value.is_array() && !value.get_array().empty()) {
    for (std::size_t i = 0; i < value.get_array().size(); ++i) {
      flatten_into(value.get_array()[i], path + "[" + std::to_string(i) + "]", rows);
    }
  } else {
    rows.push_back({path, scalar_text(value)});
  }
}

std::string escaped(std::string_view bytes, bool with_backslashes) {
  static constexpr char kHex[] = "0123456789abcdef";
  std::string text;
  while (!bytes.empty()) {
    const auto byte = static_cast<unsigned char>(bytes[0]);
    const std::size_t length = utf8_sequence_length(bytes);
    if (with_backslashes && byte == '\\') {
      text += "\\\\";
      bytes.remove_prefix(1);
    } else if (length == 0 || byte < 0x20 || byte == 0x7f) {
      text += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
      bytes.remove_prefix(1);
    } else {
      text += bytes.substr(0, length);
      bytes.remove_prefix(length);
    }
  }
  return text;
}

}  // namespace

std::string printable(std::string_view bytes) { return escaped(bytes, true); }

std::string one_line(std::string_view words) { return escaped(words, false); }

std::size_t display_width(std::string_view text) {
  return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xc0) != 0x80;
  }));
}

std::string human_duration(uint64_t ms) {
  if (ms < 1000) return std::to_string(ms) + "ms";
  if (ms % 1000 == 0) return std::to_string(ms / 1000) + "s";
  std::array<char, 32> buffer{};
  const int length =
      std::snprintf(buffer.data(), buffer.size(), "%.3fs", static_cast<double>(ms) / 1000);
  return {buffer.data(), static_cast<std::size_t>(length)};
}

std::optional<std::string> take_bytes(const json::object& object, const std::string& name) {
  if (const auto* text = object.if_contains(name); text != nullptr && text->is_string()) {
    return std::string(text->get_string());
  }
  const auto* coded = object.if_contains(name + "_base64");
  if (coded == nullptr || !coded->is_string()) return std::nullopt;
  return support::decode_padded_base64(std::string_view(coded->get_string()));
}

Result<std::string> read_all(std::istream& in, const std::string& place, uint64_t max_bytes,
                             const std::function<Result<uint64_t>()>& raised_limit) {
  // read() turns what a stream's buffer throws into badbit; an iterator over the buffer would not.
  std::string text;
  std::array<char, 1 << 16> part;
  while (in.read(part.data(), part.size()) || in.gcount() > 0) {
    const auto count = static_cast<std::size_t>(in.gcount());
    if (text.size() + count > max_bytes && raised_limit) {
      KVHOST_TRY_ASSIGN(max_bytes, raised_limit());
    }
    if (text.size() + count > max_bytes) {
      return Status(StatusCode::TOO_LARGE,
                    place + ": the input exceeds the limit of " + exact_size_text(max_bytes));
    }
    text.append(part.data(), count);
  }
  if (in.bad()) return Status(StatusCode::IO_ERROR, place + ": cannot be read");
  return text;
}

json::object entry_json(const client::Entry& entry, bool with_value) {
  json::object object;
  put_bytes(object, "key", entry.key);
  if (with_value) put_bytes(object, "value", entry.value);
  object["version"] = entry.version;
  if (entry.ttl_ms % 1000 != 0) {
    object["ttl"] = static_cast<double>(entry.ttl_ms) / 1000;
  } else if (entry.ttl_ms != 0) {
    object["ttl"] = entry.ttl_ms / 1000;
  }
  return object;
}

std::string table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], display_width(row[i]));
    }
  }
  std::string text;
  for (const auto& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      line += row[i] + std::string(widths[i] - display_width(row[i]) + 2, ' ');
    }
    line.erase(line.find_last_not_of(' ') + 1);
    text += line + '\n';
  }
  return text;
}

std::vector<std::vector<std::string>> flatten(const json::value& value) {
  std::vector<std::vector<std::string>> rows;
  flatten_into(value, "", rows);
  return rows;
}

std::string flat_text(const json::value& value) {
  std::string text;
  for (const auto& row : flatten(value)) {
    text += row[0].empty() ? row[1] + "\n" : row[0] + ": " + row[1] + "\n";
  }
  return text;
}

}  // namespace kvhost::kvctl

#include "transfer/csv.hpp"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <vector>

#include "kvhost/base64.hpp"
#include "kvhost/utf8.hpp"

namespace kvhost::kvctl {
namespace {

std::string csv_cell(std::string text) {
  if (needs_apostrophe(text)) text.insert(0, "'");
  if (text.find_first_of(",;\t\"\r\n") == std::string::npos && !text.starts_with(' ') &&
      !text.ends_with(' ')) {
    return text;
  }
  return '"' + boost::algorithm::replace_all_copy(text, "\"", "\"\"") + '"';
}

bool is_plain_text(std::string_view bytes) {
  return is_utf8(bytes) && std::ranges::none_of(bytes, [](unsigned char byte) {
           return byte < 0x20 && byte != '\t' && byte != '\r' && byte != '\n';
         });
}

}  // namespace

bool needs_apostrophe(std::string_view cell) {
  const std::size_t first = cell.find_first_not_of('\'');
  return first != std::string_view::npos &&
         std::string_view("=+-@\t\r").find(cell[first]) != std::string_view::npos;
}

std::string csv_line(const client::Entry& entry) {
  const bool is_key_text = !entry.key.empty() && is_plain_text(entry.key);
  const bool is_value_text = is_plain_text(entry.value);
  const bool expires = entry.expires_at_ms != 0;
  const std::vector<std::string> cells = {
      is_key_text ? entry.key : "",
      is_value_text ? entry.value : "",
      expires ? std::to_string((entry.ttl_ms + 999) / 1000) : "",
      expires ? std::to_string(entry.expires_at_ms) : "",
      is_key_text         ? ""
      : entry.key.empty() ? "="
                          : encode_base64(entry.key),
      is_value_text ? "" : encode_base64(entry.value)};
  std::string line;
  for (const std::string& cell : cells) line += csv_cell(cell) + ",";
  line.pop_back();
  return line;
}

}  // namespace kvhost::kvctl

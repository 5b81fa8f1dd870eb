#include "transfer/csv.hpp"

#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <sstream>
#include <vector>

#include "kvhost/base64.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/utf8.hpp"
#include "text.hpp"
#include "transfer/importer.hpp"

namespace kvhost::kvctl {
namespace {

using Cells = std::vector<std::string>;

constexpr std::size_t kMostTitleLines = 20;
constexpr std::size_t kLongestHeaderBytes = 1 << 16;

// A spreadsheet would run such a cell as a formula, unless an apostrophe precedes it. Apostrophes
// that are part of the data get one more, so that an import can always remove exactly one.
bool needs_apostrophe(std::string_view cell) {
  const std::size_t first = cell.find_first_not_of('\'');
  return first != std::string_view::npos &&
         std::string_view("=+-@\t\r").find(cell[first]) != std::string_view::npos;
}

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

struct Dialect {
  char delimiter = ',';
  bool has_padding = false;  // spaces follow each delimiter
};

// Reads one record as RFC 4180 defines it. Returns nothing if a quote is never closed.
std::optional<Cells> take_record(TextInput& input, Dialect dialect) {
  Cells cells(1);
  bool is_at_start = true;
  bool is_quoted = false;
  for (int byte = input.get(); byte != TextInput::kEnd; byte = input.get()) {
    if (is_at_start && byte == ' ' && dialect.has_padding) continue;
    if (std::exchange(is_at_start, false) && byte == '"') {
      is_quoted = true;
    } else if (is_quoted && byte == '"') {
      is_quoted = input.peek() == '"';
      if (is_quoted) cells.back() += static_cast<char>(input.get());
    } else if (!is_quoted && byte == dialect.delimiter) {
      cells.emplace_back();
      is_at_start = true;
    } else if (!is_quoted && (byte == '\r' || byte == '\n')) {
      if (byte == '\r' && input.peek() == '\n') input.get();
      break;
    } else {
      cells.back() += static_cast<char>(byte);
    }
  }
  return is_quoted ? std::nullopt : std::optional(std::move(cells));
}

struct Header {
  Dialect dialect;
  Cells names;  // in lower case; "-" for a column that is ignored
};

std::optional<Header> header_in(const std::string& line) {
  for (const char delimiter : {',', ';', '\t', '|'}) {
    std::istringstream stream(line);
    TextInput input(stream, "");
    const Dialect dialect{delimiter, line.find({delimiter, ' '}) != std::string::npos};
    const Cells names = take_record(input, dialect).value_or(Cells());
    const auto has = [&names](const std::string& wanted) {
      return std::ranges::any_of(names, [&](const std::string& name) {
        const std::string bare = boost::algorithm::trim_copy(name);
        return boost::iequals(bare, wanted) || boost::iequals(bare, wanted + "_base64");
      });
    };
    if (has("key") && has("value")) return Header{dialect, names};
  }
  return std::nullopt;
}

Status normalize_names(Cells& names, const std::string& place, const Importer& importer) {
  for (std::string& name : names) {
    const std::string written = boost::algorithm::trim_copy(name);
    name = boost::algorithm::to_lower_copy(written);
    if (written.empty() || importer.ignores(written)) {
      name = written.empty() ? "" : "-";
    } else if (std::ranges::count(row_members(), name) == 0) {
      return {StatusCode::INVALID_ARGUMENT, place + ": " + unknown_member_text("column", written)};
    } else if (std::find(names.data(), &name, name) != &name) {
      return Status(StatusCode::INVALID_ARGUMENT, "the column \"" + name + "\" appears twice")
          .with_context(place);
    }
  }
  return {};
}

// Skips any title lines above the header.
Result<Header> take_header(TextInput& input, Importer& importer) {
  const std::string first_place = input.place();
  std::size_t titles = 0;
  while (titles <= kMostTitleLines && input.peek() != TextInput::kEnd) {
    const std::string place = input.place();
    std::string line;
    while (line.size() < kLongestHeaderBytes && input.peek() != TextInput::kEnd &&
           input.peek() != '\r' && input.peek() != '\n') {
      line += static_cast<char>(input.get());
    }
    if (input.get() == '\r' && input.peek() == '\n') input.get();
    if (std::optional<Header> header = header_in(line)) {
      KVHOST_TRY(normalize_names(header->names, place, importer));
      if (titles > 0)
        importer.warn(place + ": ignored " + count_text(titles, "line") + " above the header");
      return std::move(*header);
    }
    if (line.find_first_not_of(",;\t| ") != std::string::npos && !line.starts_with("sep="))
      ++titles;
  }
  return Status(StatusCode::INVALID_ARGUMENT,
                first_place +
                    ": expected a JSON object, a JSON array, or CSV whose header names "
                    "the columns key and value");
}

Result<boost::json::object> object_of_cells(const Cells& names, Cells cells) {
  boost::json::object row;
  for (std::size_t i = 0; i < cells.size(); ++i) {
    std::string& cell = cells[i];
    const std::string name = i < names.size() ? names[i] : "";
    if (name.empty() && !cell.empty()) {
      return Status(
          StatusCode::INVALID_ARGUMENT,
          "cell " + std::to_string(i + 1) +
              " has no column name; put quotes around a value that contains the delimiter");
    }
    if (name == "-" || (cell.empty() && name != "key" && name != "value")) continue;
    if (cell.starts_with('\'') && needs_apostrophe(cell)) cell.erase(0, 1);
    const std::optional<int64_t> number = parse_integer(cell);
    if (name == "expires_at_ms" && number) {
      row[name] = *number;
    } else {
      row[name] = cell;
    }
  }
  for (const std::string name : {"key", "value"}) {
    const boost::json::value* const text = row.if_contains(name);
    if (row.contains(name + "_base64")) {
      if (text != nullptr && *text == "") row.erase(name);
    } else if (text == nullptr || (name == "key" && *text == "")) {
      return Status(StatusCode::INVALID_ARGUMENT, "the row has no " + name);
    }
  }
  // The empty key cannot be told from a forgotten one, so an export writes it as "=".
  if (row.contains("key_base64") && row["key_base64"] == "=") row["key_base64"] = "";
  return row;
}

}  // namespace

std::string csv_line(const client::Entry& entry) {
  const bool is_key_text = !entry.key.empty() && is_plain_text(entry.key);
  const bool is_value_text = is_plain_text(entry.value);
  const bool expires = entry.expires_at_ms != 0;
  const Cells cells = {is_key_text ? entry.key : "",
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

Status read_csv_rows(TextInput& input, Importer& importer) {
  KVHOST_TRY_ASSIGN(const Header header, take_header(input, importer));
  bool is_windows_1252 = false;
  while (input.peek() != TextInput::kEnd) {
    const std::string place = input.place();
    std::optional<Cells> cells = take_record(input, header.dialect);
    if (!cells) return {StatusCode::INVALID_ARGUMENT, place + ": a quote is never closed"};
    const auto is_blank = [](const std::string& cell) {
      return cell.find_first_not_of(" \t") == std::string::npos;
    };
    if (cells->size() == 1 ? is_blank(cells->front())
                           : std::ranges::all_of(*cells, &std::string::empty))
      continue;
    // This is how Excel saves "CSV" in western locales.
    if (!is_windows_1252 && !std::ranges::all_of(*cells, &is_utf8)) {
      is_windows_1252 = true;
      importer.warn(place + ": the text is not UTF-8, so it is read as Windows-1252");
    }
    for (std::string& cell : *cells) {
      if (!is_utf8(cell)) cell = to_utf8(cell, "WINDOWS-1252").value_or(cell);
    }
    if (!std::ranges::all_of(*cells, &is_utf8)) {
      importer.reject(place, "the text is neither UTF-8 nor Windows-1252; save the file as UTF-8");
    } else if (const auto row = object_of_cells(header.names, std::move(*cells))) {
      add_json_row(*row, place, importer);
    } else {
      importer.reject(place, row.error().message());
    }
  }
  return {};
}

}  // namespace kvhost::kvctl

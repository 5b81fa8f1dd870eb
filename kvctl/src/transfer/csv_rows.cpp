// Reads CSV as spreadsheets, pandas and `kvctl export` write it.
#include <algorithm>
#include <boost/algorithm/string/trim.hpp>
#include <set>
#include <sstream>
#include <vector>

#include "kvhost/size_text.hpp"
#include "kvhost/utf8.hpp"
#include "text.hpp"
#include "transfer/csv.hpp"
#include "transfer/row_builder.hpp"
#include "transfer/sources.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::size_t kMostTitleLines = 20;
constexpr std::size_t kLongestHeaderBytes = 1 << 16;
// The options' name for a first column that has none.
constexpr std::string_view kUnnamedColumn = "unnamed";

Status invalid_csv(std::string why) { return {StatusCode::INVALID_ARGUMENT, std::move(why)}; }

struct Dialect {
  char delimiter = ',';
  bool has_padding = false;  // spaces follow each delimiter
};

struct Record {
  std::vector<std::string> cells{1};
  bool has_stray_quote = false;  // text follows a closing quote
};

// Reads one record as RFC 4180 defines it.
Result<Record> take_record(TextInput& input, Dialect dialect, std::size_t most_bytes) {
  enum class State : uint8_t { kAtStart, kPlain, kQuoted, kAfterQuote };
  State state = State::kAtStart;
  Record record;
  std::size_t bytes = 0;
  for (int byte = input.get(); byte != TextInput::kEnd; byte = input.get()) {
    if (bytes++ + record.cells.size() * sizeof(std::string) > most_bytes) {
      return invalid_csv(
          (state == State::kQuoted ? "a quote is not closed within " : "the row is larger than ") +
          rounded_size_text(most_bytes));
    }
    reserve_if_large(record.cells.back(), most_bytes);
    if (state == State::kQuoted) {
      if (byte == '"' && input.peek() != '"') state = State::kAfterQuote;
      if (state == State::kQuoted)
        record.cells.back() += static_cast<char>(byte == '"' ? input.get() : byte);
    } else if (byte == dialect.delimiter) {
      record.cells.emplace_back();
      state = State::kAtStart;
    } else if (byte == '\r' || byte == '\n') {
      if (byte == '\r' && input.peek() == '\n') input.get();
      break;
    } else if (state == State::kAfterQuote) {
      record.has_stray_quote = record.has_stray_quote || byte != ' ';
    } else if (state == State::kAtStart && byte == '"') {
      state = State::kQuoted;
    } else if (state == State::kPlain || byte != ' ' || !dialect.has_padding) {
      state = State::kPlain;
      record.cells.back() += static_cast<char>(byte);
    }
  }
  if (state == State::kQuoted) return invalid_csv("a quote is never closed");
  return record;
}

// This is how Excel saves "CSV" in western locales. Returns whether the cell was converted.
bool convert_windows_1252(std::string& cell) {
  if (is_utf8(cell)) return false;
  cell = to_utf8(cell, "WINDOWS-1252").value_or(cell);
  return true;
}

struct Header {
  Dialect dialect;
  std::vector<Field> columns;  // a column without a name is ignored, and must be empty
  bool has_index = false;      // if so, the first column may hold row numbers
};

Header header_of(const std::string& line, Dialect dialect, const RowLayout& layout) {
  std::istringstream stream(line);
  TextInput input(stream, "");
  Header header{dialect, {}};
  std::vector<std::string> names = take_record(input, dialect, SIZE_MAX).value_or(Record()).cells;
  if (!dialect.has_padding && std::any_of(names.begin() + 1, names.end(),
                                          [](const auto& name) { return name.starts_with(' '); })) {
    return header_of(line, {dialect.delimiter, true}, layout);
  }
  for (std::string& name : names) {
    convert_windows_1252(name);
    boost::algorithm::trim(name);
    // pandas gives an index this name when it reads its own output.
    if (header.columns.empty() && (name.empty() || name == "Unnamed: 0")) {
      const bool is_chosen = layout.ignores(kUnnamedColumn) || layout.key_column == kUnnamedColumn;
      header.has_index = !is_chosen && !layout.ignores(name);
      if (is_chosen) name = kUnnamedColumn;
      if (header.has_index) name.clear();
    }
    header.columns.push_back(
        {name, name.empty() ? FieldRole::kIgnored : layout.role_of(name, true)});
  }
  return header;
}

Status check_header(const Header& header, const RowLayout& layout) {
  KVHOST_TRY(layout.check_names(header.columns, "column"));
  if (layout.ttl_column && find_field(header.columns, FieldRole::kTtl) == nullptr)
    return invalid_csv("there is no column \"" + printable(*layout.ttl_column) + "\"");
  std::set<std::pair<FieldRole, std::string>> seen;
  for (const Field& column : header.columns) {
    if (column.role == FieldRole::kIgnored || column.role == FieldRole::kLeftOver) continue;
    if (!seen.emplace(column.role, column.role == FieldRole::kData ? column.name : "").second)
      return invalid_csv("the column \"" + printable(column.name) + "\" appears twice");
  }
  return {};
}

// With --row-as-json, a misspelled name would store the column that it was meant to leave out.
Status check_ignored_names(const Header& header, const RowLayout& layout, Importer& importer) {
  std::vector<std::string> missing = layout.ignored;
  RowLayout::erase_found(missing, header.columns);
  for (const std::string& name : missing) {
    const std::string text = "--ignore: there is no column \"" + printable(name) + "\"";
    if (layout.stores_json) return invalid_csv(text + "; correct the name or remove it");
    importer.warn(text);
  }
  return {};
}

std::string take_line(TextInput& input) {
  std::string line;
  while (line.size() < kLongestHeaderBytes && input.peek() != TextInput::kEnd &&
         input.peek() != '\r' && input.peek() != '\n') {
    line += static_cast<char>(input.get());
  }
  if (input.get() == '\r' && input.peek() == '\n') input.get();
  return line;
}

// Skips any title lines above the header.
Result<Header> take_header(TextInput& input, const RowLayout& layout, Importer& importer) {
  // Without a header, the error describes the first of the lines that have the most names.
  Status failure = invalid_csv(input.place() +
                               ": expected a JSON object, a JSON array, or CSV whose header names "
                               "the columns key and value");
  std::ptrdiff_t most_names = 1;
  std::optional<std::string> json_place;
  for (std::size_t titles = 0; titles <= kMostTitleLines && input.peek() != TextInput::kEnd;) {
    const std::string place = input.place();
    const std::string line = take_line(input);
    for (const char delimiter : {',', ';', '\t', '|'}) {
      Header header = header_of(line, {delimiter}, layout);
      if (RowLayout::has_key(header.columns) && layout.has_value(header.columns)) {
        KVHOST_TRY(check_header(header, layout).with_context(place));
        if (titles > 0)
          importer.warn(place + ": ignored " + count_text(titles, "line") + " above the header");
        return header;
      }
      const auto names = std::ranges::count_if(
          header.columns, [](const Field& column) { return !column.name.empty(); });
      if (names > most_names) {
        most_names = names;
        failure = layout.check_names(header.columns, "column").with_context(place);
      }
    }
    if (line.starts_with("{\"") || line.starts_with("[{") || line == "[" || line == "{")
      json_place = json_place.value_or(place);
    if (line.find_first_not_of(",;\t| ") != std::string::npos && !line.starts_with("sep="))
      ++titles;
  }
  if (!json_place) return failure;
  return invalid_csv(*json_place + ": JSON begins here; remove the text above it");
}

Status check_unnamed_cells(const Header& header, const std::vector<std::string>& cells) {
  for (std::size_t i = 0; i < cells.size(); ++i) {
    const bool has_column = i < header.columns.size();
    if (cells[i].empty() || (has_column && !header.columns[i].name.empty())) continue;
    if (i > 0) {
      return invalid_csv("cell " + std::to_string(i + 1) + " has no column name; " +
                         (has_column && !header.columns.back().name.empty()
                              ? "add one to the header"
                              : "put quotes around a value that contains the delimiter"));
    }
    if (!parse_integer(cells[i])) {
      return invalid_csv(
          "the first column has no name and does not hold row numbers; pass --ignore unnamed to "
          "drop it, or --key-column unnamed to use it as the key");
    }
  }
  return {};
}

// Keeps only the one of a text column and its base64 column that the row uses.
Status choose_column(std::vector<Field>& fields, FieldRole text_role, FieldRole coded_role) {
  std::erase_if(fields,
                [&](const Field& field) { return field.role == coded_role && field.text.empty(); });
  const bool is_key = text_role == FieldRole::kKey;
  if (is_key || find_field(fields, coded_role) != nullptr) {
    std::erase_if(
        fields, [&](const Field& field) { return field.role == text_role && field.text.empty(); });
  }
  if (find_field(fields, text_role) != nullptr || find_field(fields, coded_role) != nullptr)
    return {};
  return invalid_csv(is_key ? "the row has no key" : "the row has no value");
}

// The number of columns up to the last one that has a name.
std::size_t named_width(const Header& header) {
  std::size_t width = header.columns.size();
  while (width > 0 && header.columns[width - 1].name.empty()) --width;
  return width;
}

std::string short_row_text(const Header& header, const Record& record) {
  return "the row has only " + std::to_string(record.cells.size()) + " of " +
         std::to_string(named_width(header)) + " cells";
}

Result<std::vector<Field>> fields_of(const Header& header, Record record, const RowLayout& layout) {
  if (record.has_stray_quote)
    return invalid_csv("text follows a closing quote; inside quotes, write each quote twice");
  if (!std::ranges::all_of(record.cells, &is_utf8))
    return invalid_csv("the text is neither UTF-8 nor Windows-1252; save the file as UTF-8");
  KVHOST_TRY(check_unnamed_cells(header, record.cells));
  if (record.cells.size() == 1 && named_width(header) > 1)
    return invalid_csv(short_row_text(header, record));
  // Some programs omit the empty cells at the end of a row.
  if (layout.stores_json) record.cells.resize(header.columns.size());
  std::vector<Field> fields = header.columns;
  fields.resize(std::min(fields.size(), record.cells.size()));
  for (std::size_t i = 0; i < fields.size(); ++i) {
    std::string& text = fields[i].text = std::move(record.cells[i]);
    if (!layout.is_custom() && text.starts_with('\'') && needs_apostrophe(text)) text.erase(0, 1);
  }
  KVHOST_TRY(choose_column(fields, FieldRole::kKey, FieldRole::kKeyBase64));
  if (!layout.stores_json)
    KVHOST_TRY(choose_column(fields, FieldRole::kValue, FieldRole::kValueBase64));
  // The empty key cannot be told from a forgotten one, so an export writes it as "=".
  for (Field& field : fields) {
    if (field.role == FieldRole::kKeyBase64 && field.text == "=") field.text.clear();
  }
  return fields;
}

bool is_blank_record(const std::vector<std::string>& cells) {
  return cells.size() == 1 ? cells[0].find_first_not_of(" \t") == std::string::npos
                           : std::ranges::all_of(cells, &std::string::empty);
}

}  // namespace

Status read_csv_rows(TextInput& input, const RowLayout& layout, Importer& importer) {
  KVHOST_TRY_ASSIGN(const Header header, take_header(input, layout, importer));
  KVHOST_TRY(check_ignored_names(header, layout, importer));
  const bool has_base64 = find_field(header.columns, FieldRole::kValueBase64) != nullptr;
  const std::size_t most_bytes =
      has_base64 ? importer.most_row_bytes() / 3 * 4 : importer.most_row_bytes();
  RowBuilder rows(layout, importer, header.dialect.delimiter == ',');
  while (input.peek() != TextInput::kEnd) {
    const std::string place = input.place();
    Result<Record> record = take_record(input, header.dialect, most_bytes);
    // A failed read may have cut the record short.
    KVHOST_TRY(input.failure());
    if (!record) return record.error().with_context(place);
    if (is_blank_record(record->cells)) continue;
    for (std::string& cell : record->cells) {
      if (!convert_windows_1252(cell)) continue;
      importer.warn_once("encoding",
                         place + ": the text is not UTF-8, so it is read as Windows-1252");
    }
    // This is what joining several files leaves behind.
    if (std::ranges::equal(record->cells, header.columns, {}, {}, &Field::name)) {
      importer.leave_out(place, "the row repeats the header");
      continue;
    }
    if (record->cells.size() > 1 && record->cells.size() < named_width(header))
      importer.warn_once("short row", place + ": " + short_row_text(header, *record));
    const bool has_row_number = header.has_index && !record->cells[0].empty();
    const auto fields = fields_of(header, std::move(*record), layout);
    if (fields && has_row_number)
      importer.warn_once("index", place + ": the row numbers in the first column are not imported");
    fields ? rows.add(*fields, place) : importer.reject(place, fields.error().message());
  }
  return {};
}

}  // namespace kvhost::kvctl

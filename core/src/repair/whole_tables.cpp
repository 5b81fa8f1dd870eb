#include "repair/whole_tables.hpp"

#include "kvhost/size_text.hpp"
#include "verify/listed_table.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {

namespace {

// Keys as they can be read and typed: bytes that are no plain text as \xNN.
std::string printable(std::string_view key) {
  static constexpr char kHex[] = "0123456789abcdef";
  std::string out = "\"";
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte < 0x7F && c != '\\' && c != '"') {
      out.push_back(c);
    } else {
      out += "\\x";
      out.push_back(kHex[byte >> 4]);
      out.push_back(kHex[byte & 15]);
    }
  }
  return out + "\"";
}

}  // namespace

std::string shown_key(std::string_view engine_key) {
  if (engine_key.empty()) return printable(engine_key);
  return engine_key[0] == '\0' ? printable(engine_key.substr(1)) : printable(engine_key);
}

bool is_fatal(const Status& status) {
  return status.code() == StatusCode::NO_SPACE || status.code() == StatusCode::OUT_OF_MEMORY ||
         status.code() == StatusCode::OVERLOADED || status.code() == StatusCode::FORMAT_UNSUPPORTED ||
         status.code() == StatusCode::ENCRYPTION_KEY_MISSING;
}

std::string describe_lost(const FileMetadata& table, const Status& why) {
  return table_name(table.number) + ": " + count_text(table.entries, "record") + " and " +
         count_text(table.range_deletes, "range delete") + ", keys " +
         shown_key(table.range.smallest) + " to " + shown_key(table.range.largest) +
         ", sequence numbers " + std::to_string(table.min_sequence) + " to " +
         std::to_string(table.max_sequence) + ": " + why.message();
}

Result<std::shared_ptr<TableReader>> WholeTables::open(const std::string& path) const {
  KVHOST_TRY_ASSIGN(auto file, files_.open_for_reading(path));
  KVHOST_TRY_ASSIGN(auto table, TableReader::open(std::move(file), path, {}));
  KVHOST_TRY(table->verify_all());
  return table;
}

Status WholeTables::check(const FileMetadata& table) const {
  const std::string path = table_path(directory_, table.number);
  KVHOST_TRY_ASSIGN(const bool there, files_.exists(path));
  if (!there) return {StatusCode::CORRUPTION, path + ": the table file is missing"};
  return check_listed_table(files_, path, table);
}

Result<FoundTable> WholeTables::describe(const std::string& path) const {
  KVHOST_TRY_ASSIGN(const auto table, open(path));
  return FoundTable{path, FileMetadata::of_table(0, table->properties(), 0),
                    FragmentedRangeTombstones::copy_of(table->range_tombstones()->tombstones())};
}

Result<FoundTables> WholeTables::find_all() const {
  FoundTables found;
  const std::string folder = tables_path(directory_);
  KVHOST_TRY_ASSIGN(const bool there, files_.exists(folder));
  if (!there) {
    found.lost.push_back(folder + ": the table directory is missing");
    return found;
  }
  KVHOST_TRY_ASSIGN(const auto names, files_.list(folder));
  for (const std::string& name : names) {
    if (!parse_table_name(name)) continue;
    auto table = describe(folder + "/" + name);
    if (!table && is_fatal(table.error())) return table.error();
    if (table) {
      found.tables.push_back(std::move(*table));
    } else {
      found.corrupt.push_back({name, table.error().message()});
    }
  }
  return found;
}

}  // namespace kvhost::engine

#include "verify/listed_table.hpp"

#include <utility>

#include "kvhost/size_text.hpp"
#include "sstable/table_reader.hpp"

namespace kvhost::engine {
namespace {

std::string size_and_records(const FileMetadata& table) {
  return std::to_string(table.bytes) + " bytes, " + count_text(table.entries, "record") + ", " +
         count_text(table.range_deletes, "range tombstone") + ", sequences " +
         std::to_string(table.min_sequence) + " to " + std::to_string(table.max_sequence);
}

}  // namespace

Status check_listed_table(FileSystem& files, const std::string& path, const FileMetadata& listed) {
  KVHOST_TRY_ASSIGN(auto file, files.open_for_reading(path));
  KVHOST_TRY_ASSIGN(const auto table,
                    TableReader::open(std::move(file), path, {}, listed.identity));
  KVHOST_TRY(table->verify_all());
  const FileMetadata found =
      FileMetadata::of_table(listed.number, table->properties(), listed.created_at_ms);
  if (found == listed) return Status::ok();
  return {StatusCode::CORRUPTION,
          path + ": the table does not match its description in the MANIFEST: expected " +
              size_and_records(listed) + "; found " + size_and_records(found)};
}

}  // namespace kvhost::engine

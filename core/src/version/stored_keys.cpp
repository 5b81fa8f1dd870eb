#include "version/stored_keys.hpp"

#include <string_view>
#include <unordered_set>

#include "encryption/cipher.hpp"
#include "kvhost/engine/history_files.hpp"
#include "log/log_format.hpp"
#include "sstable/table_frame.hpp"
#include "version/file_names.hpp"
#include "version/manifest_format.hpp"

namespace kvhost::engine {
namespace {

using NameFilter = std::function<bool(const std::string& name)>;
using KeyVisitor = std::function<Status(const std::string& path, KeyId key)>;

// Visits the chosen files of `folder` that have an intact header, in the order of their names.
// With `skips_unreadable`, an I/O error only leaves that file out.
Status visit_keys(FileSystem& files, const std::string& folder, const NameFilter& is_chosen,
                  bool skips_unreadable, const KeyVisitor& visit) {
  KVHOST_TRY_ASSIGN(const bool is_there, files.exists(folder));
  if (!is_there) return {};
  KVHOST_TRY_ASSIGN(const auto names, files.list(folder));
  const std::string prefix = folder + "/";
  for (const std::string& name : names) {
    if (!is_chosen(name)) continue;
    const std::string path = prefix + name;
    const auto header = read_file_header(files, path);
    if (header) {
      if (const auto& found = *header) KVHOST_TRY(visit(path, found->key));
    } else if (!skips_unreadable && files.exists(path).value_or(true)) {
      return header.error();
    }
  }
  return {};
}

bool is_manifest_name(const std::string& name) { return parse_manifest_name(name).has_value(); }
bool is_table_name(const std::string& name) { return parse_table_name(name).has_value(); }
bool is_any_name(const std::string& /*name*/) { return true; }

Status check_file_key(const std::string& path, KeyId key) {
  return cipher_of_file(key, path).status();
}

}  // namespace

std::set<KeyId> KeyUsage::keys() const {
  std::set<KeyId> all;
  for (const Bytes* const place : {&manifest, &tables, &wal, &history}) {
    for (const auto& [key, bytes] : *place) all.insert(key);
  }
  return all;
}

Result<std::optional<FileHeader>> read_file_header(FileSystem& files, const std::string& path) {
  KVHOST_TRY_ASSIGN(const auto file, files.open_for_reading(path));
  std::string bytes(kSegmentHeaderSize, '\0');
  KVHOST_TRY_ASSIGN(const std::size_t count, file->read_at(0, bytes));
  bytes.resize(count);
  if (const auto table = intact_table_header(bytes)) {
    return std::optional(FileHeader{table->version, table->key});
  }
  if (const auto segment = decode_segment_header(bytes)) {
    return std::optional(FileHeader{segment->version(), segment->key});
  }
  if (const auto manifest = decode_manifest_header(bytes, path)) {
    return std::optional(FileHeader{manifest->format, manifest->key});
  }
  return std::optional<FileHeader>();
}

Result<KeyUsage> key_usage_of(FileSystem& files, const std::string& directory,
                              const Version& live) {
  KeyUsage usage;
  std::unordered_set<std::string> counted;
  live.for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    usage.tables[file->metadata().key] += file->metadata().bytes;
    counted.insert(table_name(file->number()));
  });
  const auto count = [&](const std::string& folder, const NameFilter& is_chosen,
                         KeyUsage::Bytes& into) {
    return visit_keys(files, folder, is_chosen, false, [&](const std::string& path, KeyId key) {
      into[key] += files.file_size(path).value_or(uint64_t{0});
      return Status();
    });
  };
  const auto is_other_table = [&](const std::string& name) {
    return is_table_name(name) && !counted.contains(name);
  };
  KVHOST_TRY(count(directory, is_manifest_name, usage.manifest));
  KVHOST_TRY(count(tables_path(directory), is_other_table, usage.tables));
  // Spare segments keep their old records.
  KVHOST_TRY(count(log_path(directory), is_any_name, usage.wal));
  KVHOST_TRY(count(history_path(directory), is_any_name, usage.history));
  return usage;
}

Result<KeyUsage> stored_key_usage(FileSystem& files, const std::string& directory) {
  return key_usage_of(files, directory, Version());
}

// A file that cannot be read is left to its own reader, which knows what that means.
Status check_keys_to_open(FileSystem& files, const std::string& directory, const Version& version,
                          const VersionState& state) {
  if (!state.encryption.was_ever_used()) return {};
  for (const SortedRunPtr& run : version.runs()) {
    for (const TableFilePtr& file : run->files()) {
      KVHOST_TRY(check_file_key(table_path(directory, file->number()), file->metadata().key));
    }
  }
  const auto is_replayed = [&](const std::string& name) {
    const auto number = parse_segment_file_name(name);
    return number && *number >= state.log_start.segment;
  };
  KVHOST_TRY(visit_keys(files, log_path(directory), is_replayed, true, check_file_key));
  const auto is_kept = [&](const std::string& name) {
    const auto file = HistoryFile::parse(name);
    // The open file's name does not say where it begins.
    return file ? file->after >= state.history_floor.value_or(kMaxSequence)
                : name.ends_with(".log");
  };
  return visit_keys(files, history_path(directory), is_kept, true, check_file_key);
}

Result<KeyId> check_all_keys(FileSystem& files, const std::string& directory) {
  KeyId newest = kPlaintext;
  const auto check = [&newest](const std::string& path, KeyId key) {
    newest = key;
    return check_file_key(path, key);
  };
  const auto is_segment = [](const std::string& name) {
    return parse_segment_file_name(name).has_value();
  };
  KVHOST_TRY(visit_keys(files, directory, is_manifest_name, true, check));
  KVHOST_TRY(visit_keys(files, tables_path(directory), is_table_name, true, check));
  KVHOST_TRY(visit_keys(files, log_path(directory), is_segment, true, check));
  return newest;
}

}  // namespace kvhost::engine

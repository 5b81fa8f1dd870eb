#include "kvhost/engine/state_directory.hpp"

#include <algorithm>
#include <set>

#include "file/file_tree.hpp"
#include "file/whole_file.hpp"
#include "repair/whole_tables.hpp"
#include "state/file_checksum.hpp"
#include "state/state_names.hpp"
#include "verify/manifest_state.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

constexpr uint64_t kMaxMarkerBytes = 4096;

bool is_checkpoint_file(std::string_view name) {
  if (name == kCurrentName || parse_manifest_name(name)) return true;
  const std::string tables = std::string(kTablesDirectory) + "/";
  return name.starts_with(tables) && parse_table_name(name.substr(tables.size())).has_value();
}

}  // namespace

Result<std::string> active_state_directory(FileSystem& files, const std::string& data_dir) {
  const std::string path = data_dir + "/" + std::string(kStateMarkerName);
  KVHOST_TRY_ASSIGN(const bool has_marker, files.exists(path));
  if (!has_marker) return data_dir;
  KVHOST_TRY_ASSIGN(const std::string bytes, read_whole_file(files, path, kMaxMarkerBytes));
  const auto name = decode_state_marker(bytes);
  if (!name) return name.error().with_context(path);
  return data_dir + "/" + *name;
}

Result<std::string> likely_state_directory(FileSystem& files, const std::string& data_dir) {
  auto active = active_state_directory(files, data_dir);
  if (!active && active.error().code() != StatusCode::CORRUPTION) return active;
  if (active && check_is_database(files, *active)) return active;
  const auto names = files.list(data_dir);
  std::string newest = data_dir;
  for (const std::string& name : names ? *names : std::vector<std::string>()) {
    if (parse_state_name(name)) newest = data_dir + "/" + name;
  }
  return newest;
}

Result<ReplicationPosition> stored_position(FileSystem& files, const std::string& directory) {
  KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, directory));
  return manifest.state.replication;
}

Result<DatabaseIdentity> stored_identity(FileSystem& files, const std::string& directory) {
  KVHOST_TRY(check_is_database(files, directory));
  KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, directory));
  KVHOST_TRY(manifest.damage);
  return manifest.state.identity;
}

Status check_state_blocks(FileSystem& files, const std::string& directory) {
  KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, directory));
  Status found = manifest.damage;
  const WholeTables tables(files, directory);
  manifest.version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    if (found) found = tables.check(file->metadata());
  });
  return found;
}

Result<std::string> next_state_directory(FileSystem& files, const std::string& data_dir) {
  KVHOST_TRY_ASSIGN(const std::string active, active_state_directory(files, data_dir));
  const auto number = parse_state_name(active.substr(active.find_last_of('/') + 1));
  return data_dir + "/" + state_name(active == data_dir ? 2 : number.value_or(1) + 1);
}

Status activate_state(FileSystem& files, const std::string& data_dir, const std::string& state) {
  const std::string name = state.substr(state.find_last_of('/') + 1);
  return write_file_atomically(files, data_dir, std::string(kStateMarkerName),
                               encode_state_marker(name));
}

Status remove_first_state(FileSystem& files, const std::string& data_dir) {
  // The marker stands: nobody looks here any more.
  KVHOST_TRY(remove_file_tree(files, tables_path(data_dir)));
  KVHOST_TRY(remove_file_tree(files, log_path(data_dir)));
  KVHOST_TRY(remove_file_tree(files, history_path(data_dir)));
  KVHOST_TRY_ASSIGN(const auto names, files.list(data_dir));
  for (const std::string& name : names) {
    if (!parse_manifest_name(name) && name != kCurrentName && name != kReserveName) continue;
    KVHOST_TRY(files.remove(data_dir + "/" + name));
  }
  return Status::ok();
}

Status remove_other_states(FileSystem& files, const std::string& data_dir,
                           const std::string& active) {
  KVHOST_TRY_ASSIGN(const std::string now_active, active_state_directory(files, data_dir));
  if (now_active != active) {
    return {StatusCode::LOCKED, data_dir + ": another process switched the database to " +
                                    now_active + " from " + active +
                                    " during startup. Nothing was removed; start the node again"};
  }
  KVHOST_TRY_ASSIGN(const auto names, files.list(data_dir));
  const uint64_t current =
      parse_state_name(active.substr(active.find_last_of('/') + 1)).value_or(1);
  for (const std::string& name : names) {
    const std::string path = data_dir + "/" + name;
    const bool is_other = path != active && parse_state_name(name).has_value();
    // One that is to follow the active state may still be received to its end.
    const auto incoming = parse_incoming_name(name);
    const bool is_stale = incoming && *incoming != current + 1;
    if (is_other || is_stale || is_transfer_name(name)) KVHOST_TRY(remove_file_tree(files, path));
  }
  return active == data_dir ? Status::ok() : remove_first_state(files, data_dir);
}

Result<StateManifest> describe_state(FileSystem& files, const std::string& directory) {
  StateManifest manifest;
  KVHOST_TRY(check_state_blocks(files, directory));
  KVHOST_TRY_ASSIGN(manifest.position, stored_position(files, directory));
  KVHOST_TRY_ASSIGN(const KeyUsage usage, stored_key_usage(files, directory));
  manifest.keys = usage.keys();
  manifest.keys.erase(kPlaintext);
  const auto add = [&](const std::string& name) -> Status {
    const std::string path = directory + "/" + name;
    KVHOST_TRY_ASSIGN(const uint64_t bytes, files.file_size(path));
    KVHOST_TRY_ASSIGN(const uint64_t checksum, file_checksum(files, path, bytes));
    manifest.files.push_back({name, bytes, checksum});
    return Status::ok();
  };
  KVHOST_TRY_ASSIGN(const auto tables, files.list(tables_path(directory)));
  for (const std::string& name : tables) {
    KVHOST_TRY(add(std::string(kTablesDirectory) + "/" + name));
  }
  KVHOST_TRY_ASSIGN(const auto names, files.list(directory));
  for (const std::string& name : names) {
    if (is_checkpoint_file(name)) KVHOST_TRY(add(name));
  }
  return manifest;
}

Status check_state_manifest(const StateManifest& manifest) {
  std::set<std::string_view> seen;
  for (const StateFile& file : manifest.files) {
    if (!is_checkpoint_file(file.name) || !seen.insert(file.name).second) {
      return {StatusCode::INVALID_ARGUMENT,
              "checkpoint manifest: expected unique names of database files, found \"" +
                  file.name.substr(0, 100) + "\""};
    }
  }
  if (seen.contains(kCurrentName)) return Status::ok();
  return {StatusCode::INVALID_ARGUMENT, "checkpoint manifest: the file CURRENT is missing"};
}

}  // namespace kvhost::engine

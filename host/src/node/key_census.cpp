#include "node/key_census.hpp"

#include <algorithm>
#include <filesystem>
#include <map>

#include "kvhost/datadir/old_strategy.hpp"
#include "kvhost/healing/rejoin_files.hpp"

namespace kvhost::host {
namespace {

// A checkpoint's name may have several parts.
constexpr int kDeepestDatabase = 4;

// Adds the keys of each database in or below `directory`. What cannot be read is left out.
// NOLINTNEXTLINE(misc-no-recursion): the depth is limited.
void find_databases(const std::string& directory, int depth, std::map<std::string, KeyIds>& found) {
  engine::FileSystem& files = engine::posix_file_system();
  if (files.exists(directory + "/CURRENT").value_or(false)) {
    found[directory] =
        engine::stored_key_usage(files, directory).value_or(engine::KeyUsage()).keys();
    return;
  }
  if (depth == 0) return;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(directory, failure);
       !failure && entry != std::filesystem::directory_iterator(); entry.increment(failure)) {
    std::error_code ignored;
    if (entry->is_directory(ignored)) find_databases(entry->path().string(), depth - 1, found);
  }
}

support::KeptDirectory kept_directory(const std::string& path, const KeyIds& keys) {
  support::KeptDirectory kept{path, {}};
  for (const engine::KeyId key : keys) kept.keys.push_back(engine::key_id_text(key));
  return kept;
}

}  // namespace

uint64_t last_old_entry(const engine::EncryptionState& state) {
  uint64_t last = 0;
  for (const auto& [key, index] : state.logged_keys) {
    if (key != state.write_key) last = std::max(last, index);
  }
  return last;
}

Result<KeyCensus> take_census(engine::Engine& database, uint64_t erased_through) {
  KVHOST_TRY_ASSIGN(const engine::KeyUsage usage, database.key_usage());
  // It is read last, so that it covers a key that was set meanwhile.
  const engine::EncryptionState state = database.encryption();
  KeyCensus census{{state.write_key}, {}};
  const auto add = [&](const char* place, const engine::KeyUsage::Bytes& by_key) {
    for (const auto& [key, bytes] : by_key) {
      census.needed.insert(key);
      census.usage.push_back({place, engine::key_id_text(key), bytes});
    }
  };
  add("manifest", usage.manifest);
  add("tables", usage.tables);
  add("wal", usage.wal);
  add("history", usage.history);
  for (const auto& [key, index] : state.logged_keys) {
    if (key != state.write_key && index > erased_through) add(support::kLogPlace, {{key, 0}});
  }
  return census;
}

std::vector<support::KeptDirectory> find_kept_directories(const std::string& data_dir,
                                                          const std::string& backup_dir,
                                                          engine::KeyId write_key) {
  std::vector<support::KeptDirectory> kept;
  // These may hold a strategy's log, whose keys are not known.
  for (const std::string& path : {data_dir + "/" + kDamagedDirectory, data_dir + ".damaged",
                                  data_dir + "/" + kOldStrategyFolder}) {
    if (engine::posix_file_system().exists(path).value_or(false)) kept.push_back({path, {}});
  }
  std::map<std::string, KeyIds> checkpoints;
  if (!backup_dir.empty()) find_databases(backup_dir, kDeepestDatabase, checkpoints);
  for (const auto& [path, keys] : checkpoints) {
    if (keys != KeyIds{write_key}) kept.push_back(kept_directory(path, keys));
  }
  return kept;
}

}  // namespace kvhost::host

#include "kvhost/datadir/old_strategy.hpp"

#include <utility>

#include "diagnosis/json_path.hpp"
#include "diagnosis/json_struct.hpp"
#include "kvhost/datadir/change_record.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/engine/replaceable_engine.hpp"
#include "kvhost/engine/state_directory.hpp"

namespace kvhost::host {
namespace {

constexpr const char* kOldRecordFile = "RECORD";
// No strategy's folder has a dot in its name.
constexpr const char* kOldStateFolder = "state.old";

Status rename_if_present(engine::FileSystem& files, const std::string& from,
                         const std::string& to) {
  KVHOST_TRY_ASSIGN(const bool exists, files.exists(from));
  return exists ? files.rename(from, to) : Status();
}

// Engine::checkpoint() would drop the history's floor. Links suffice, because the engine changes
// none of these files in place once it has closed them.
Status link_state(engine::FileSystem& files, const std::string& from, const std::string& to) {
  KVHOST_TRY(files.create_directories(to + "/tables"));
  for (const std::string& folder : {std::string("/tables"), std::string()}) {
    KVHOST_TRY_ASSIGN(const auto names, files.list(from + folder));
    for (const std::string& name : names) {
      if (folder.empty() && name != "CURRENT" && !name.starts_with("MANIFEST-")) continue;
      const std::string path = std::string(folder).append("/").append(name);
      KVHOST_TRY(files.link(from + path, to + path));
    }
    KVHOST_TRY(files.sync_directory(to + folder));
  }
  return {};
}

}  // namespace

Result<std::optional<OldStrategy::Record>> OldStrategy::read_record() const {
  const auto fields = read_json_record(files_, folder_ + "/" + kOldRecordFile);
  // The data does not depend on this record, so a corrupt one only rules out the return.
  if (!fields && fields.error().code() != StatusCode::CORRUPTION) return fields.error();
  const auto* const version = fields ? support::member_of(*fields, {"version"}) : nullptr;
  if (version == nullptr) return std::optional<Record>();
  return std::optional(
      Record{support::text_at(*fields, {"strategy"}), support::from_json<uint64_t>(*version),
             support::text_at(*fields, {"state"}), support::text_at(*fields, {"replaces"})});
}

// Without a WAL, opening does not advance the state's time, and leaves every write in the tables.
Result<uint64_t> OldStrategy::read_version(engine::Options options,
                                           engine::Environment environment) const {
  options.wal_sync = engine::WalSync::kOff;
  environment.history = nullptr;
  KVHOST_TRY_ASSIGN(const auto engine,
                    engine::ReplaceableEngine::open(data_dir_, options, std::move(environment)));
  const uint64_t version = engine->last_sequence();
  KVHOST_TRY(engine->close());
  return version;
}

Status OldStrategy::keep(const std::string& strategy, const engine::Options& options,
                         const engine::Environment& environment) {
  KVHOST_TRY_ASSIGN(const uint64_t version, read_version(options, environment));
  KVHOST_TRY_ASSIGN(const auto lock, files_.lock(data_dir_ + "/LOCK"));
  KVHOST_TRY_ASSIGN(const auto record, read_record());
  if (!record || record->version != version) {
    KVHOST_TRY(discard());
    KVHOST_TRY_ASSIGN(const auto active, engine::active_state_directory(files_, data_dir_));
    KVHOST_TRY_ASSIGN(const auto next, engine::next_state_directory(files_, data_dir_));
    // The tables may be on another file system, where a copy could fill the disk.
    const Status linked = link_state(files_, active, folder_ + "/" + kOldStateFolder);
    if (linked.code() == StatusCode::IO_ERROR) {
      environment.logger->log(
          engine::LogLevel::kWarning,
          "the node cannot return to its cluster if this start fails: " + linked.message());
      return discard();
    }
    KVHOST_TRY(linked);
    KVHOST_TRY(files_.sync_directory(data_dir_));
    const boost::json::object fields{{"format", 1},
                                     {"strategy", strategy},
                                     {"version", version},
                                     {"state", next.substr(data_dir_.size())},
                                     {"replaces", active.substr(data_dir_.size())}};
    KVHOST_TRY(replace_file(files_, folder_, kOldRecordFile, serialize(fields) + "\n"));
  } else if (record->strategy != strategy) {
    return {};
  }
  return set_aside(strategy_files(files_, data_dir_, strategy));
}

Status OldStrategy::set_aside(const std::vector<std::string>& paths) {
  KVHOST_TRY(files_.create_directories(folder_));
  for (const std::string& path : paths) {
    const std::string target = folder_ + path.substr(data_dir_.size());
    KVHOST_TRY_ASSIGN(const bool is_taken, files_.exists(target));
    KVHOST_TRY(is_taken ? remove_paths(files_, {path}) : rename_if_present(files_, path, target));
  }
  KVHOST_TRY(files_.sync_directory(folder_));
  return files_.sync_directory(data_dir_);
}

Result<bool> OldStrategy::is_unchanged(const Record& record, const engine::Options& options,
                                       const engine::Environment& environment) const {
  KVHOST_TRY_ASSIGN(const auto present, read_strategy_record(files_, data_dir_));
  KVHOST_TRY_ASSIGN(const auto active, engine::active_state_directory(files_, data_dir_));
  // The log of a strategy that did not stop cleanly may hold writes.
  if (!present || !present->is_clean || active != data_dir_ + record.replaces) {
    return false;
  }
  KVHOST_TRY_ASSIGN(const uint64_t version, read_version(options, environment));
  return version == record.version;
}

Result<bool> OldStrategy::restore(const std::string& strategy, const engine::Options& options,
                                  const engine::Environment& environment) {
  KVHOST_TRY_ASSIGN(const auto record, read_record());
  if (!record) return false;
  const std::string saved = folder_ + "/" + kOldStateFolder;
  KVHOST_TRY_ASSIGN(const bool is_saved, files_.exists(saved));
  if (is_saved) {
    KVHOST_TRY_ASSIGN(const bool is_seed, files_.exists(data_dir_ + "/" + kSeedFile));
    if (record->strategy != strategy || is_seed) return false;
    KVHOST_TRY_ASSIGN(const bool may_return, is_unchanged(*record, options, environment));
    if (!may_return) {
      return Status(
          StatusCode::CONFIG_ERROR,
          "this node cannot return to its " + strategy +
              " cluster, because it has accepted writes or has crashed under the new "
              "configuration. Correct that configuration, and start the node with it. To join the "
              "old cluster instead, replace the node with `kvctl cluster replace`. To form a new " +
              strategy + " cluster from its data, delete " + folder_);
    }
  }
  KVHOST_TRY_ASSIGN(const auto lock, files_.lock(data_dir_ + "/LOCK"));
  if (is_saved) {
    KVHOST_TRY_ASSIGN(const auto present, read_strategy_record(files_, data_dir_));
    if (present && present->strategy != strategy) {
      KVHOST_TRY(remove_strategy_files(files_, data_dir_, present->strategy));
    }
    // This decides the return. The next start continues it before anything else.
    KVHOST_TRY(files_.rename(saved, data_dir_ + record->state));
    KVHOST_TRY(files_.sync_directory(data_dir_));
    KVHOST_TRY(files_.sync_directory(folder_));
  }
  KVHOST_TRY(move_back(*record));
  return true;
}

Status OldStrategy::move_back(const Record& record) {
  const std::string state = data_dir_ + record.state;
  KVHOST_TRY_ASSIGN(const bool has_state, files_.exists(state + "/CURRENT"));
  if (!has_state) return discard();  // The operator has deleted the copy.
  // The copy has no history, and no write has been added to that since.
  KVHOST_TRY(
      rename_if_present(files_, data_dir_ + record.replaces + "/history", state + "/history"));
  KVHOST_TRY(files_.sync_directory(state));
  KVHOST_TRY(engine::activate_state(files_, data_dir_, state));
  KVHOST_TRY_ASSIGN(const auto names, files_.list(folder_));
  for (const std::string& name : names) {
    if (name.starts_with(kOldRecordFile)) continue;
    const std::string path = data_dir_ + "/" + name;
    KVHOST_TRY_ASSIGN(const bool is_back, files_.exists(path));
    if (!is_back) KVHOST_TRY(files_.rename(folder_ + "/" + name, path));
  }
  KVHOST_TRY(write_strategy_record(files_, data_dir_, {record.strategy, true}));
  return discard();
}

// The record goes first, so that half a folder is never restored.
Status OldStrategy::discard() {
  KVHOST_TRY_ASSIGN(const bool exists, files_.exists(folder_));
  if (!exists) return {};
  KVHOST_TRY(remove_paths(files_, {folder_ + "/" + kOldRecordFile}));
  KVHOST_TRY(files_.sync_directory(folder_));
  return remove_paths(files_, {folder_});
}

}  // namespace kvhost::host

#include "kvhost/host/replica_log.hpp"

#include <algorithm>
#include <numeric>

#include "config/node_settings.hpp"
#include "kvhost/datadir/change_record.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/engine/encryption.hpp"
#include "kvhost/engine/kept_history.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "plugin/plugin_registry.hpp"
#include "plugin/plugin_words.hpp"
#include "replica/state_machine.hpp"
#include "request/request_checks.hpp"
#include "services/journal_service.hpp"

namespace kvhost::host {
namespace {

// After the commit of a strategy change, the tables hold all of the old log, and the new log counts
// only when the state has a position in it.
Result<bool> is_between_logs(const std::string& data_dir, uint64_t applied_index) {
  KVHOST_TRY_ASSIGN(const auto change, read_change_record(engine::posix_file_system(), data_dir));
  return change && (change->phase == ChangePhase::kCommitted ||
                    (change->phase == ChangePhase::kConverted && applied_index == 0));
}

// Passes the log of `data_dir` to `state`. Corruption ends it without an error.
Status replay_log(const std::string& data_dir, const std::string& strategy,
                  const std::optional<std::string>& config_file, const kvh_state_machine* state,
                  Status& corruption) {
  kvh_position applied{};
  state->applied(state->self, &applied);
  KVHOST_TRY_ASSIGN(const bool needs_no_log, is_between_logs(data_dir, applied.index));
  if (needs_no_log) return {};
  Diagnostics diagnostics;
  const auto settings = read_node_settings({config_file, {}}, diagnostics);
  if (!settings) return diagnostics.to_status();
  auto registry = PluginRegistry::scan(PluginRegistry::search_path(settings->plugin_path));
  const auto component = registry.load(KVH_KIND_REPLICATION, strategy);
  if (!component) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "cannot load the plugin " + strategy +
                      "; pass the node's configuration file with --config");
  }
  const auto* const table = static_cast<const kvh_replication*>(component->table);
  if (!KVH_HAS(table, kvh_replication, replay_log)) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "the plugin " + strategy + " does not support reading its log offline");
  }
  engine::JournalOptions read_only;
  read_only.is_read_only = true;
  JournalService journals(engine::posix_file_system(), data_dir + "/journals",
                          engine::null_logger(), read_only);
  journals.unlock();
  kvh_error error = detail::make_error();
  const int32_t code =
      table->replay_log(detail::to_bytes(data_dir), journals.table(), state, &error);
  journals.close_all();
  Status replayed = plugin_words(code, &error);
  if (!replayed && replayed.code() != StatusCode::CORRUPTION) return replayed;
  corruption = journals.close_failure() ? replayed : journals.close_failure();
  return {};
}

}  // namespace

Result<std::optional<ReplicaLog>> ReplicaLog::find(const std::string& data_dir,
                                                   const std::string& state,
                                                   std::optional<std::string> config_file) {
  auto& files = engine::posix_file_system();
  ReplicaLog log;
  const auto record = read_strategy_record(files, data_dir);
  if (!record && record.error().code() != StatusCode::CORRUPTION) return record.error();
  if (record && *record) {
    log.strategy_ = (*record)->strategy;
    if (log.strategy_ == kNoStrategy) return std::optional<ReplicaLog>();
    log.paths_ = log_folders(files, data_dir, log.strategy_);
    log.paths_.push_back(data_dir + "/STRATEGY");
  } else {
    KVHOST_TRY_ASSIGN(const auto position, engine::stored_position(files, state));
    log.strategy_ = position.strategy;
    log.paths_ = log_folders(files, data_dir, log.strategy_);
    if (log.strategy_.empty() || log.paths_.empty()) {
      // Nothing else says whose log the directory holds.
      KVHOST_TRY(record.status());
      return std::optional<ReplicaLog>();
    }
    log.record_failure_ =
        record ? Status(StatusCode::CORRUPTION, data_dir + "/STRATEGY is missing") : record.error();
  }
  for (const char* const name : {kChangeFile, kSectionFile}) {
    KVHOST_TRY_ASSIGN(const bool exists, files.exists(data_dir + "/" + name));
    if (exists) log.paths_.push_back(data_dir + "/" + name);
  }
  log.data_dir_ = data_dir;
  log.state_ = state;
  log.config_file_ = std::move(config_file);
  return std::optional(std::move(log));
}

Status ReplicaLog::restore_record(const std::string& data_dir) const {
  return write_strategy_record(engine::posix_file_system(), data_dir, {strategy_, false});
}

Result<ReplicaLog::Replayed> ReplicaLog::check() const {
  KVHOST_TRY_ASSIGN(const auto stored,
                    engine::stored_position(engine::posix_file_system(), state_));
  struct Seen {
    kvh_position position{};
    engine::KeyId missing_key = engine::kPlaintext;
  } seen;
  if (stored.strategy == strategy_) seen.position = {stored.incarnation, stored.term, stored.index};
  Replayed replayed;
  replayed.stored_index = seen.position.index;
  kvh_state_machine counter{};
  counter.size = KVH_SIZE_TO(kvh_state_machine, applied);
  counter.self = &seen;
  counter.applied = [](void* self, kvh_position* out) noexcept {
    *out = static_cast<Seen*>(self)->position;
  };
  counter.apply = [](void* self, const kvh_position* first, const kvh_ordered_batch* batches,
                     uint64_t count, uint64_t stride, kvh_results_sink /*sink*/,
                     kvh_error* /*error*/) noexcept -> int32_t {
    Seen& so_far = *static_cast<Seen*>(self);
    so_far.position = {first->incarnation, first->term, first->index + count - 1};
    for (uint64_t i = 0; i < count && so_far.missing_key == engine::kPlaintext; ++i) {
      const engine::KeyId key =
          engine::key_of_batch(detail::to_view(detail::strided(batches, stride, i).bytes));
      if (!engine::check_key(key, {})) so_far.missing_key = key;
    }
    return KVH_OK;
  };
  KVHOST_TRY(replay_log(data_dir_, strategy_, config_file_, &counter, replayed.corruption));
  KVHOST_TRY(engine::check_key(seen.missing_key, "the " + strategy_ + " log in " + data_dir_));
  replayed.last_index = seen.position.index;
  return replayed;
}

Result<ReplicaLog::Replayed> ReplicaLog::apply_to(const std::string& directory,
                                                  bool must_be_whole) const {
  engine::Options options;
  options.memory = uint64_t{256} << 20;
  options.wal_sync = engine::WalSync::kOff;
  options.starts_at_wall_clock = false;
  options.table_format = 1;  // the node may have peers that read no other
  KVHOST_TRY(engine::keep_stored_history(engine::posix_file_system(), directory, options).status());
  KVHOST_TRY_ASSIGN(const auto engine, engine::Engine::open(directory, options, {}));
  Replayed replayed;
  if (must_be_whole) {
    KVHOST_TRY_ASSIGN(replayed, check());
    KVHOST_TRY(replayed.corruption);
  }
  const StateMachine state(*engine, strategy_);
  replayed.stored_index = state.applied().index;
  KVHOST_TRY(replay_log(data_dir_, strategy_, config_file_, state.table(), replayed.corruption));
  if (must_be_whole) KVHOST_TRY(replayed.corruption);
  replayed.last_index = state.applied().index;
  KVHOST_TRY_ASSIGN(const bool is_base, is_between_logs(data_dir_, replayed.last_index));
  // The common base is index 1.
  if (is_base)
    replayed.stored_index = replayed.last_index = std::max<uint64_t>(replayed.last_index, 1);
  // An empty node that the caller refuses must not look as if it held data.
  if (!must_be_whole || replayed.last_index != 0) KVHOST_TRY(engine->advance_sequence());
  KVHOST_TRY(engine->close());
  return replayed;
}

Result<std::optional<std::string>> strategy_left_open(const std::string& data_dir) {
  KVHOST_TRY_ASSIGN(const auto record, read_strategy_record(engine::posix_file_system(), data_dir));
  return record && !record->is_clean ? std::optional(record->strategy) : std::nullopt;
}

Status make_seed(const std::string& data_dir, const std::string& old_strategy) {
  auto& files = engine::posix_file_system();
  KVHOST_TRY(write_seed_marker(files, data_dir));
  // From here on, no strategy takes the old log for its own.
  KVHOST_TRY(write_strategy_record(files, data_dir, {kNoStrategy, true}));
  return remove_strategy_files(files, data_dir, old_strategy);
}

Result<engine::RewindReport> rewind_store_time(const std::string& state) {
  std::vector<uint32_t> spaces(kClientSpaces);
  std::iota(spaces.begin(), spaces.end(), 0U);
  spaces.push_back(kRequestIdSpace);
  return engine::rewind_log_time(state, spaces);
}

}  // namespace kvhost::host

#include "version/version_set.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

#include "version/database_directory.hpp"
#include "version/file_names.hpp"
#include "version/manifest_writer.hpp"
#include "version/version_builder.hpp"

namespace kvhost::engine {

VersionSet::VersionSet(FileSystem& files, std::string directory, VersionSetOptions options,
                       Logger& logger)
    : files_(files), directory_(std::move(directory)), options_(options), logger_(logger) {}

VersionSet::~VersionSet() = default;

VersionPtr VersionSet::current() const {
  const MutexLock lock(current_mutex_);
  return current_;
}

VersionState VersionSet::state() const {
  const MutexLock lock(current_mutex_);
  return state_;
}

DatabaseIdentity VersionSet::identity() const {
  const MutexLock lock(current_mutex_);
  return state_.identity;
}

EncryptionState VersionSet::encryption() const {
  const MutexLock lock(current_mutex_);
  return state_.encryption;
}

Status VersionSet::set_key(KeyId key, const ReplicationPosition& applied) {
  const MutexLock lock(edit_mutex_);
  const KeyId old_key = write_key();
  if (key == old_key) return {};
  KVHOST_TRY(status());
  // This stays true if the switch fails, and the old key is then still the write key.
  note_logged_key(old_key, applied);
  KVHOST_TRY(begin_manifest({key, encryption().logged_keys}));
  const MutexLock current_lock(current_mutex_);
  state_.encryption.write_key = key;
  write_key_.store(key, std::memory_order_release);
  return {};
}

void VersionSet::note_logged_key(KeyId key, const ReplicationPosition& position) {
  const auto raise = [&](LoggedKeys& keys) { keys[key] = std::max(keys[key], position.index); };
  const MutexLock lock(current_mutex_);
  raise(state_.encryption.logged_keys);
  if (state_.is_of_other_log(position)) raise(keys_of_next_log_);
}

Status VersionSet::remove_old_manifests() {
  const MutexLock lock(edit_mutex_);
  // After a failure, another MANIFEST may be current.
  KVHOST_TRY(status());
  KVHOST_TRY_ASSIGN(const auto names, files_.list(directory_));
  for (const std::string& name : names) {
    const uint64_t number = parse_manifest_name(name).value_or(manifest_number_);
    if (number != manifest_number_) KVHOST_TRY(files_.remove(manifest_path(directory_, number)));
  }
  return {};
}

Status VersionSet::status() const {
  const MutexLock lock(current_mutex_);
  return failure_;
}

Result<VersionPtr> VersionSet::log_and_apply(const VersionEdit& edit) {
  return log_and_apply([&edit](const Version&) -> Result<VersionEdit> { return edit; });
}

Result<VersionPtr> VersionSet::log_and_apply(const EditMaker& make_edit) {
  const MutexLock lock(edit_mutex_);
  KVHOST_TRY(status());
  const VersionPtr base = current();
  KVHOST_TRY_ASSIGN(VersionEdit edit, make_edit(*base));
  if (edit.policy_state && edit.policy_state->size() > kMaxPolicyState) {
    return Status(StatusCode::INVALID_ARGUMENT, "a policy's state has " +
                                                    std::to_string(edit.policy_state->size()) +
                                                    " bytes; expected at most 4096");
  }
  edit.next_file_number = next_file_number_.load();
  edit.next_run_id = next_run_id_.load();
  if (edit.replication) {
    const MutexLock current_lock(current_mutex_);
    const LoggedKeys& noted = state_.is_of_other_log(*edit.replication)
                                  ? keys_of_next_log_
                                  : state_.encryption.logged_keys;
    edit.logged_keys.insert(noted.begin(), noted.end());
  }
  Result<AppliedEdit> applied = apply_edit(*base, edit, obsolete_files_);
  if (!applied) return applied.error().with_context("a change to the LSM tree was rejected");

  if (const Status added = append(edit.encode()); !added.is_ok()) {
    // Until the next MANIFEST is whole, nobody knows whether this one names its tables.
    for (const AddedFile& file : edit.added_files) doubtful_tables_.push_back(file.metadata.number);
    return added;
  }
  // The edit is durable: the tree follows it, or the process ends and the next start reads it.
  [&]() noexcept { publish(applied->version, edit); }();
  // Only now: had the edit failed, its input files would still be the database.
  for (const TableFilePtr& file : applied->removed) file->mark_obsolete();
  return std::move(applied->version);
}

void VersionSet::close_tables(const std::function<bool(const TableFile&)>& is_chosen) {
  const MutexLock lock(edit_mutex_);
  std::vector<SortedRunPtr> runs = current()->runs();
  for (SortedRunPtr& run : runs) {
    std::vector<TableFilePtr> files = run->files();
    for (TableFilePtr& file : files) {
      if (is_chosen(*file)) file = file->unopened_twin();
    }
    run = std::make_shared<SortedRun>(run->id(), run->level(), std::move(files));
  }
  publish(std::make_shared<Version>(std::move(runs)), VersionEdit());
}

Status VersionSet::append(const std::string& payload) {
  if (manifest_->bytes() > options_.manifest_rollover_bytes + fresh_bytes_) {
    KVHOST_TRY(switch_manifest());
  }
  if (Status added = manifest_->add(payload); !added.is_ok()) {
    return remember_failure(std::move(added));
  }
  return {};
}

void VersionSet::publish(VersionPtr version, const VersionEdit& edit) {
  const MutexLock lock(current_mutex_);
  current_ = std::move(version);
  const bool begins_log = edit.replication && state_.is_of_other_log(*edit.replication);
  state_.apply(edit);
  if (begins_log) {
    // More may have been noted while the edit was written.
    for (const auto& [key, index] : keys_of_next_log_) state_.encryption.logged_keys[key] = index;
    keys_of_next_log_.clear();
  }
  generation_.fetch_add(1, std::memory_order_release);
}

Status VersionSet::remember_failure(Status failure) {
  logger_.log(LogLevel::kError,
              "cannot write the MANIFEST, so the LSM tree is unchanged: " + failure.to_string());
  const MutexLock lock(current_mutex_);
  failure_ = failure.with_context("the MANIFEST cannot be written");
  return failure_;
}

VersionState VersionSet::state_now() const {
  VersionState state = this->state();
  state.next_file_number = next_file_number_.load();
  state.next_run_id = next_run_id_.load();
  return state;
}

Status VersionSet::switch_manifest() {
  const Status begun = begin_manifest(encryption());
  // The old one is still good, unless it has failed or CURRENT may name the new one.
  return manifest_ != nullptr && status().is_ok() ? Status::ok() : begun;
}

Status VersionSet::begin_manifest(const EncryptionState& encryption) {
  const uint64_t number = new_file_number();
  VersionEdit whole = full_edit(*current(), state_now());
  whole.history_floor = state().history_floor;
  whole.logged_keys = encryption.logged_keys;
  const std::string payload = whole.encode();
  auto fresh = ManifestWriter::create(files_, directory_, number, payload, encryption.write_key);
  if (!fresh) {
    static_cast<void>(files_.remove(manifest_path(directory_, number)));
    logger_.log(LogLevel::kWarning, "cannot create a new MANIFEST: " + fresh.error().to_string());
    return fresh.error();
  }
  if (Status switched = switch_current(files_, directory_, number); !switched.is_ok()) {
    // Either may be current after a crash. They say the same, as long as neither is written to.
    return remember_failure(std::move(switched));
  }
  const uint64_t old_number = std::exchange(manifest_number_, number);
  manifest_ = std::move(*fresh);
  fresh_bytes_ = manifest_->bytes();
  if (old_number != 0) {
    const Status removed = files_.remove(manifest_path(directory_, old_number));
    if (!removed.is_ok()) {
      logger_.log(
          LogLevel::kWarning,
          "cannot remove an old MANIFEST; the next start will remove it: " + removed.to_string());
    }
  }
  return {};
}

Status VersionSet::resume() {
  const MutexLock lock(edit_mutex_);
  if (status().is_ok()) return {};
  KVHOST_TRY(switch_manifest());
  for (const uint64_t number : std::exchange(doubtful_tables_, {})) {
    // One that was to move is where it was.
    if (current()->find_file(number).run == Version::kNowhere) obsolete_files_->add(number);
  }
  const MutexLock current_lock(current_mutex_);
  failure_ = {};
  return {};
}

void VersionSet::wait_for_removals() { const std::lock_guard alone(removing_); }

void VersionSet::remove_obsolete_files() {
  const std::shared_lock among_others(removing_);
  for (const uint64_t number : obsolete_files_->take()) {
    const std::string path = table_path(directory_, number);
    const Result<bool> is_there = files_.exists(path);
    if (is_there && !*is_there) continue;
    if (const Status removed = files_.remove(path); !removed.is_ok()) {
      logger_.log(LogLevel::kWarning,
                  "cannot remove an obsolete table yet: " + removed.to_string());
      obsolete_files_->add(number);
    }
  }
}

Status write_database_manifest(FileSystem& files, const std::string& directory,
                               const Version& version, const VersionState& state) {
  KVHOST_TRY(make_subdirectories(files, directory));
  KVHOST_TRY(files.sync_directory(tables_path(directory)));
  VersionState copy = state;
  const uint64_t number = copy.next_file_number++;
  KVHOST_TRY_ASSIGN(const auto writer, ManifestWriter::create(files, directory, number,
                                                              full_edit(version, copy).encode(),
                                                              state.encryption.write_key));
  return switch_current(files, directory, number);
}

}  // namespace kvhost::engine

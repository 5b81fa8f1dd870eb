// Changes the write key of an open engine.
//
// 1. The MANIFEST changes first. Its key is the write key, so a restart resumes the rest.
// 2. The WAL and the history begin new files, and a flush releases the older segments.
// 3. The compaction driver rewrites the tables, and the history's older files expire.
#include "engine/engine_impl.hpp"
#include "engine/memory_guard.hpp"
#include "version/file_names.hpp"
#include "version/stored_keys.hpp"

namespace kvhost::engine {
namespace {

// A database whose log a strategy now keeps still has the last segment of its own WAL, and spares
// with old records. Opening the log with the write key deletes those spares.
Status renew_unused_log(FileSystem& files, VersionSet& versions, LogOptions options) {
  const std::string directory = log_path(versions.directory());
  const VersionState state = versions.state();
  const auto is_flushed = [](std::string_view, LogPosition) { return Status(); };
  KVHOST_TRY_ASSIGN(
      const LogEnd end,
      recover_log(files, directory, {state.log_start, state.log_durable}, is_flushed));
  if (end.next_segment == 1) return {};
  options.max_spares = 0;
  KVHOST_TRY_ASSIGN(const auto log, LogWriter::open(files, directory, options, end));
  KVHOST_TRY(log->close());
  VersionEdit edit;
  edit.log_start = edit.log_durable = log->durable_position();
  KVHOST_TRY(versions.log_and_apply(edit).status());
  return log->release_before(log->durable_position());
}

}  // namespace

Status EngineImpl::set_key(KeyId key) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  KVHOST_TRY(check_key(key, "the new data"));
  if (key == kPlaintext && !versions_->encryption().was_ever_used()) return {};
  queue_.lead();
  const Status begun = or_out_of_memory([&] { return begin_files_with(key); });
  queue_.give_up_lead();
  KVHOST_TRY(begun.with_context("changing the encryption key"));
  KVHOST_TRY(flush_everything());
  compaction_->notify(TreeEventType::kTimer);
  // Elsewhere, a failed removal is only logged. Here, the file would keep the old key in use.
  KVHOST_TRY(versions_->remove_old_manifests());
  if (wal_ == nullptr) return {};
  return wal_->writer().release_before(versions_->state().log_start);
}

// Each step does nothing if it has this key already, so a call that has failed can be repeated.
Status EngineImpl::begin_files_with(KeyId key) {
  KVHOST_TRY(errors_.refusal());
  {
    const MutexLock lock(former_keys_mutex_);
    former_keys_.insert(versions_->write_key());
  }
  const Status recorded = versions_->set_key(key, applied_position());
  if (!versions_->status()) errors_.report("writing the MANIFEST", recorded);
  KVHOST_TRY(recorded);
  if (history_ != nullptr) KVHOST_TRY(history_->set_key(key));
  if (wal_ == nullptr) return renew_unused_log(files_, *versions_, log_options());
  KVHOST_TRY(wal_->set_key(key));
  // Only a flush releases segments, even if the memtable is empty.
  if (wal_->writer().usage().segments_with_other_keys != 0) {
    memtables_->switch_active(wal_->writer().end_position());
  }
  return {};
}

EncryptionState EngineImpl::encryption() {
  const EngineUse in_use = use();
  return in_use ? versions_->encryption() : EncryptionState();
}

Result<KeyUsage> EngineImpl::key_usage() {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  return or_out_of_memory([&]() -> Result<KeyUsage> {
    KVHOST_TRY_ASSIGN(KeyUsage usage,
                      key_usage_of(files_, versions_->directory(), *versions_->current()));
    const bool has_older_tables = usage.tables.size() > usage.tables.count(versions_->write_key());
    if (!has_older_tables) return usage;
    // A merge of such tables may have begun under an earlier write key. Its output has no header on
    // the disk yet, so each of those keys counts as used.
    const MutexLock lock(former_keys_mutex_);
    for (const KeyId key : former_keys_) usage.tables.try_emplace(key, 0);
    return usage;
  });
}

}  // namespace kvhost::engine

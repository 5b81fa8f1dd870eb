// The journal's values beside the log, and what its keeper does: whole segments go, spares come.
#include <chrono>
#include <utility>

#include "base/assert.hpp"
#include "file/anchored_path.hpp"
#include "file/passing_error.hpp"
#include "file/whole_file.hpp"
#include "journal/journal_impl.hpp"

namespace kvhost::engine {
namespace {

constexpr std::size_t kMaxMetaName = 128;
// A log that has lost all its latest records looks intact, so META must know where it ends.
constexpr std::chrono::seconds kDurableNoteDelay{3};

std::string parent_of(const std::string& path) {
  const std::size_t slash = path.find_last_of('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

}  // namespace

Result<std::unique_ptr<Journal>> Journal::open(FileSystem& files, const std::string& directory,
                                               const JournalOptions& options, Logger& logger) {
  const std::string anchored = anchored_path(&files, directory);
  if (options.is_read_only) {
    KVHOST_TRY_ASSIGN(const bool exists, files.exists(directory));
    RecoveredJournal recovered;
    if (exists) {
      KVHOST_TRY_ASSIGN(recovered, recover_journal(files, anchored, /*keeps_prefix=*/true));
    }
    return std::unique_ptr<Journal>(
        std::make_unique<JournalImpl>(files, anchored, options, logger, std::move(recovered)));
  }
  KVHOST_TRY(files.create_directories(directory));
  // The folder of all journals may be new, too.
  KVHOST_TRY(files.sync_directory(parent_of(directory)));
  KVHOST_TRY(files.sync_directory(parent_of(parent_of(directory))));
  KVHOST_TRY_ASSIGN(RecoveredJournal recovered, recover_journal(files, anchored));
  const LogEnd end = recovered.end;
  auto journal =
      std::make_unique<JournalImpl>(files, anchored, options, logger, std::move(recovered));
  KVHOST_TRY(journal->start(end));
  return std::unique_ptr<Journal>(std::move(journal));
}

Status JournalImpl::store_meta(const JournalMeta& meta) {
  KVHOST_INVARIANT(meta_failure_.is_ok(), "META is written again after an I/O error");
  const Status stored = write_file_atomically(files_, directory_, std::string(kJournalMetaName),
                                              encode_journal_meta(meta));
  is_meta_doubtful_ = !stored.is_ok();
  if (stored.is_ok()) {
    MutexLock lock(mutex_);
    meta_ = meta;
    return stored;
  }
  // Whoever could not sync once is not believed again.
  if (!is_passing(stored)) {
    meta_failure_ = stored.with_context(
        "cannot update the journal's metadata, because an earlier update failed");
  }
  return stored;
}

Status JournalImpl::put_meta(std::string_view name, std::string_view value) {
  if (name.empty() || name.size() > kMaxMetaName || value.size() > kMaxJournalMetaValue) {
    return {StatusCode::INVALID_ARGUMENT,
            directory_ + ": put_meta: expected a name of 1 to " + std::to_string(kMaxMetaName) +
                " bytes and a value of at most " + std::to_string(kMaxJournalMetaValue) +
                ", found " + std::to_string(name.size()) + " and " + std::to_string(value.size())};
  }
  if (options_.is_read_only) return {StatusCode::READ_ONLY, directory_ + ": opened read-only"};
  MutexLock meta_lock(meta_mutex_);
  KVHOST_TRY(meta_failure_);
  JournalMeta meta;
  {
    MutexLock lock(mutex_);
    meta = meta_;
  }
  const auto found = meta.values.find(name);
  const bool is_there = found != meta.values.end() && found->second == value;
  if (is_there && !is_meta_doubtful_) return Status::ok();
  if (found == meta.values.end() && meta.values.size() >= kMaxJournalMetaNames) {
    return {StatusCode::INVALID_ARGUMENT, directory_ + ": put_meta: expected at most " +
                                              std::to_string(kMaxJournalMetaNames) +
                                              " distinct names, but this call would add another"};
  }
  meta.values[std::string(name)] = value;
  return store_meta(meta);
}

std::optional<std::string> JournalImpl::get_meta(std::string_view name) const {
  MutexLock lock(mutex_);
  const auto found = meta_.values.find(name);
  if (found == meta_.values.end()) return std::nullopt;
  return found->second;
}

void JournalImpl::want_spare() {
  wants_spare_ = true;
  keeping_.notify_one();
}

void JournalImpl::want_release() {
  wants_release_ = true;
  keeping_.notify_one();
}

void JournalImpl::run_keeper() {
  MutexLock lock(mutex_);
  for (;;) {
    while (!wants_release_ && !wants_spare_ && !keeper_ends_) {
      if (last_durable_ == noted_durable_) {
        keeping_.wait(mutex_);
      } else if (!keeping_.wait_for(mutex_, kDurableNoteDelay)) {
        noted_durable_ = last_durable_;
        wants_release_ = true;
      }
    }
    if (keeper_ends_ && !wants_release_) return;
    const bool release = std::exchange(wants_release_, false);
    const bool spare = std::exchange(wants_spare_, false) && !keeper_ends_;
    lock.unlock();
    // Released segments become spares, so they go first.
    if (release) {
      MutexLock meta_lock(meta_mutex_);
      const Status released = meta_failure_.is_ok() ? release_segments() : Status::ok();
      if (!released.is_ok()) {
        logger_.log(LogLevel::kWarning,
                    directory_ + ": cannot remove obsolete segments: " + released.to_string());
      }
    }
    if (spare && log_->needs_spare()) {
      // Without one the next segment is made when it is needed; that attempt tells the error.
      static_cast<void>(log_->prepare_spare());
    }
    lock.lock();
  }
}

// With this position in META, the next open skips the unused part of the last segment.
void JournalImpl::note_closed() {
  MutexLock meta_lock(meta_mutex_);
  if (!meta_failure_.is_ok()) return;
  JournalMeta meta;
  {
    MutexLock lock(mutex_);
    meta = meta_;
  }
  // A missing META shows that the journal is new or has lost the file, so it stays missing.
  if (meta.values.empty() && meta.durable == LogPosition{}) return;
  meta.durable = log_->durable_position();
  if (const Status stored = store_meta(meta); !stored.is_ok()) {
    logger_.log(LogLevel::kWarning,
                directory_ + ": cannot record the end of the journal: " + stored.to_string());
  }
}

Status JournalImpl::release_segments() {
  JournalMeta meta;
  {
    MutexLock lock(mutex_);
    meta = meta_;
    meta.first = written_first_;
    meta.start = floor_;
    meta.durable = noted_durable_;
  }
  Status released = store_meta(meta);
  if (released.is_ok()) {
    {
      MutexLock lock(mutex_);
      KVHOST_ASSERT(!is_meta_doubtful_ && meta_.start == meta.start,
                    "the journal removes segments that META may still name");
      released_segment_ = meta.start.segment;
    }
    KVHOST_TRY(remove_unclean_segments(meta.start));
    released = log_->release_before(meta.start);
  }
  return released;
}

}  // namespace kvhost::engine

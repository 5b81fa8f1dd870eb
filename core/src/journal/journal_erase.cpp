// Removes every trace of old entries from the journal's files.
//
// A recycled file keeps its old bytes behind the new records. When an erasure begins, any segment
// and any spare may therefore hold old entries. The erasure has three steps:
//
//  1. The log rotates until it has used up its spares, and then once more. That last segment is a
//     new file, the clean segment. The former spares have become segments before it.
//  2. The segments before the clean one are deleted when they are released, instead of recycled.
//  3. When none of them is left, META records the index.
//
// meta_mutex_ is held throughout a call, so no segment becomes a spare during the first step.
#include <algorithm>
#include <future>
#include <memory>
#include <utility>

#include "base/assert.hpp"
#include "file/passing_error.hpp"
#include "journal/journal_impl.hpp"
#include "log/log_format.hpp"
#include "log/segment_chain.hpp"

namespace kvhost::engine {

Result<uint64_t> JournalImpl::erase_through(uint64_t index) {
  MutexLock meta_lock(meta_mutex_);
  {
    MutexLock lock(mutex_);
    if (index <= meta_.erased_through) return meta_.erased_through;
    KVHOST_TRY(check_open());
    KVHOST_TRY(meta_failure_);
    // Some of the entries have yet to be appended, so no segment could stay clean.
    if (last_ < index) return meta_.erased_through;
    if (index > erasure_.index) erasure_ = {index, 0};
  }
  // If the disk is too full for the clean segment, the release below may free enough space.
  const Status begun = begin_clean_segment();
  if (!begun.is_ok() && !is_passing(begun)) return begun;
  // Only a start record moves the floor, and an idle journal writes none by itself.
  if (begun.is_ok()) KVHOST_TRY(repeat_start([] { return Status::ok(); }));
  KVHOST_TRY(release_segments());
  KVHOST_TRY(begun);
  return confirm_erasure();
}

JournalImpl::Erasure JournalImpl::erasure() const {
  MutexLock lock(mutex_);
  return erasure_;
}

// Appends and syncs a start record for first_, and then runs `on_writer` on the writer thread.
Status JournalImpl::repeat_start(const std::function<Status()>& on_writer) {
  const auto outcome = std::make_shared<std::promise<Status>>();
  std::future<Status> done = outcome->get_future();
  {
    MutexLock lock(mutex_);
    KVHOST_TRY(check_open());
    Change change{JournalRecordType::kStart, first_, nullptr,
                  [outcome, &on_writer](const Status& synced) {
                    outcome->set_value(synced.is_ok() ? on_writer() : synced);
                  }};
    append_journal_record(change.record, {JournalRecordType::kStart, first_, 0, {}});
    queue(std::move(change));
  }
  return done.get();
}

Status JournalImpl::begin_clean_segment() {
  for (;;) {
    {
      MutexLock lock(mutex_);
      if (erasure_.clean_segment != 0 || last_ < erasure_.index) return Status::ok();
    }
    // The log does not rotate away from an empty segment, so a record precedes each rotation.
    KVHOST_TRY(repeat_start([this] { return rotate_for_erasure(); }));
  }
}

// Runs on the writer thread. A failed rotation rejects no append unless it has to.
Status JournalImpl::rotate_for_erasure() {
  {
    MutexLock lock(mutex_);
    KVHOST_TRY(failure_);
  }
  const LogUsage before = log_->usage();
  const uint64_t previous = log_->end_position().segment;
  Status rotated = log_->rotate();
  MutexLock lock(mutex_);
  if (!rotated.is_ok()) {
    // A file that was left behind tells recovery that the current segment ends here.
    if (log_->usage().segments != before.segments) must_rotate_ = true;
    if (!is_passing(rotated)) failure_ = rotated;
    return rotated;
  }
  // This keeps commit() from asking for a spare, which would have to be used up too.
  segment_ = log_->end_position().segment;
  KVHOST_ASSERT(segment_ > previous, "an erasure continues in a segment that may be recycled");
  if (before.spares == 0 && written_last_ >= erasure_.index) {
    erasure_.clean_segment = segment_;
    want_spare();
  }
  return Status::ok();
}

// Requires that META begins the log at `start`.
Status JournalImpl::remove_unclean_segments(LogPosition start) {
  const Erasure current = erasure();
  if (current.index == 0) return Status::ok();
  const uint64_t end =
      current.clean_segment == 0 ? start.segment : std::min(start.segment, current.clean_segment);
  KVHOST_TRY_ASSIGN(const auto names, files_.list(directory_));
  for (const uint64_t number : segment_numbers(names)) {
    if (number < end) KVHOST_TRY(files_.remove(directory_ + "/" + segment_file_name(number)));
  }
  // The log forgets these segments. It fails to make spares of them, as intended.
  static_cast<void>(log_->release_before({end, 0}));
  return Status::ok();
}

// Requires that release_segments() has just succeeded.
Result<uint64_t> JournalImpl::confirm_erasure() {
  JournalMeta meta;
  {
    MutexLock lock(mutex_);
    const bool is_complete = erasure_.clean_segment != 0 &&
                             meta_.start.segment >= erasure_.clean_segment &&
                             meta_.first > erasure_.index;
    if (!is_complete) return meta_.erased_through;
    KVHOST_INVARIANT(erasure_.index > meta_.erased_through, "an erasure is confirmed twice");
    meta = meta_;
    meta.erased_through = erasure_.index;
  }
  // A power failure must not bring a file back that META calls erased.
  if (const Status synced = files_.sync_directory(directory_); !synced.is_ok()) {
    if (!is_passing(synced)) meta_failure_ = synced;
    return synced;
  }
  KVHOST_TRY(store_meta(meta));
  MutexLock lock(mutex_);
  erasure_ = {};
  return meta.erased_through;
}

}  // namespace kvhost::engine

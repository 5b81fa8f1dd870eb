#include "node/journal_driver.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "node/full_disk.hpp"

namespace kvhost::leader_follower {
namespace {

constexpr const char* kStateName = "state";
// The journal's indexes go on when the log begins anew: by so much they are ahead of the log's.
constexpr const char* kOffsetName = "offset";
constexpr uint64_t kRecoverBytes = uint64_t{4} << 20;

Result<int64_t> stored_offset(const Journal& journal) {
  KVHOST_TRY_ASSIGN(const auto text, journal.get_meta(kOffsetName));
  int64_t offset = 0;
  if (text) std::from_chars(text->data(), text->data() + text->size(), offset);
  return offset;
}

// Appends the entries from the log index `from` on. Those before a corrupt one are kept.
Status read_entries(const Journal& journal, int64_t offset, uint64_t from, uint64_t max_bytes,
                    std::vector<Entry>& entries) {
  Status malformed;
  const auto first = static_cast<uint64_t>(static_cast<int64_t>(from) + offset);
  KVHOST_TRY(journal.read(first, max_bytes, [&](const JournalEntryView& view) {
    if (!malformed.is_ok()) return;
    if (const Status whole = check_payload(view.payload); !whole) {
      malformed = Status(StatusCode::CORRUPTION,
                         "journal entry " + std::to_string(view.index) + ": " + whole.message());
      return;
    }
    entries.push_back({static_cast<uint64_t>(static_cast<int64_t>(view.index) - offset), view.term,
                       Slice::of(std::string(view.payload))});
  }));
  return malformed;
}

}  // namespace

JournalDriver::JournalDriver(Journal& journal, Callbacks callbacks)
    : journal_(journal), callbacks_(std::move(callbacks)) {
  offset_ = stored_offset(journal_).value_or(int64_t{0});
}

Result<std::optional<std::string>> JournalDriver::load_state(const Journal& journal) {
  return journal.get_meta(kStateName);
}

Status JournalDriver::scan(const Journal& journal, uint64_t after,
                           const std::function<Status(Entry)>& on_entry) {
  KVHOST_TRY_ASSIGN(const int64_t offset, stored_offset(journal));
  auto next = static_cast<uint64_t>(std::max(
      static_cast<int64_t>(after) + 1, static_cast<int64_t>(journal.opened().first) - offset));
  for (;;) {
    std::vector<Entry> entries;
    const Status status = read_entries(journal, offset, next, kRecoverBytes, entries);
    for (Entry& entry : entries) {
      next = entry.index + 1;
      KVHOST_TRY(on_entry(std::move(entry)));
    }
    if (!status.is_ok() || entries.empty()) return status;
  }
}

Status JournalDriver::begin_after(Journal& journal, uint64_t index) {
  KVHOST_TRY_ASSIGN(const int64_t offset, stored_offset(journal));
  const auto last = static_cast<uint64_t>(static_cast<int64_t>(index) + offset);
  return journal.opened().last < last ? journal.truncate_before(last + 1) : Status();
}

Status JournalDriver::store_state(Journal& journal, const HardState& state) {
  return journal.put_meta(kStateName, state.encode());
}

void JournalDriver::submit(JournalOp op) {
  bool is_direct = false;
  {
    const std::lock_guard lock(mutex_);
    if (has_failed_) return;
    is_direct = op.kind == JournalOp::Kind::kAppend && queued_ == 0 && !is_retrying_;
    if (!is_direct) ++queued_;
  }
  if (is_direct) return append(std::move(op));
  thread_.post([this, op = std::make_shared<JournalOp>(std::move(op))] {
    run(std::move(*op));
    const std::lock_guard lock(mutex_);
    --queued_;
  });
}

void JournalDriver::run(JournalOp op) {
  const uint64_t sequence = op.sequence;
  const auto journal_index = [&] {
    return static_cast<uint64_t>(static_cast<int64_t>(op.index) + offset_);
  };
  if (op.kind == JournalOp::Kind::kTruncateAfter) forget_appends_after(op.index);
  if (op.kind == JournalOp::Kind::kReset) forget_appends_after(0);
  Status status;
  for (;;) {
    try_again();
    switch (op.kind) {
      case JournalOp::Kind::kAppend:
        return append(std::move(op));
      case JournalOp::Kind::kTruncateAfter:
        status = journal_.truncate_after(journal_index());
        break;
      case JournalOp::Kind::kTruncateBefore:
        status = journal_.truncate_before(journal_index());
        break;
      case JournalOp::Kind::kReset:
        status = reset(op.index);
        break;
      case JournalOp::Kind::kPutState:
        status = journal_.put_meta(kStateName, op.state);
        break;
    }
    if (!passes(status) || thread_.is_stopping()) break;
    tell_full(true);
    thread_.pause_for(kFullPause);
  }
  if (!status.is_ok()) return failed(status);
  completed(sequence);
}

// The log begins anew after `index`. The journal's own indexes never go back.
Status JournalDriver::reset(uint64_t index) {
  const uint64_t last = journal_.bounds().last;
  const int64_t offset =
      std::max<int64_t>(offset_.load(), static_cast<int64_t>(last) - static_cast<int64_t>(index));
  KVHOST_TRY(journal_.put_meta(kOffsetName, std::to_string(offset)));
  offset_ = offset;
  return journal_.truncate_before(static_cast<uint64_t>(static_cast<int64_t>(index) + offset) + 1);
}

// What the journal refuses, or has refused, of entries that are cut is not tried again: others have
// their place.
void JournalDriver::forget_appends_after(uint64_t index) {
  const std::lock_guard lock(mutex_);
  for (JournalOp& op : outstanding_) {
    std::erase_if(op.entries, [&](const Entry& entry) { return entry.index > index; });
  }
}

void JournalDriver::append(JournalOp op) {
  std::vector<JournalEntryView> views;
  views.reserve(op.entries.size());
  for (const Entry& entry : op.entries) {
    views.push_back({static_cast<uint64_t>(static_cast<int64_t>(entry.index) + offset_),
                     entry.counter, entry.payload.bytes});
  }
  const uint64_t sequence = op.sequence;
  {
    const std::lock_guard lock(mutex_);
    outstanding_.push_back(std::move(op));
    ++in_call_;
  }
  journal_.append(views, [this, sequence](const Status& status) { appended(sequence, status); });
}

void JournalDriver::appended(uint64_t sequence, const Status& status) {
  {
    const std::lock_guard lock(mutex_);
    --in_call_;
    if (!status.is_ok()) {
      // What came in behind one that was refused has the wrong index; who was refused may be told
      // later than it.
      const bool is_behind =
          status.code() == StatusCode::INVALID_ARGUMENT && (in_call_ != 0 || queued_ != 0);
      if ((passes(status) || is_retrying_ || is_behind) && !has_failed_) {
        if (is_retrying_) return;
        is_retrying_ = true;
        ++queued_;
        thread_.post([this] {
          try_again();
          const std::lock_guard again(mutex_);
          --queued_;
        });
        return;
      }
    } else {
      std::erase_if(outstanding_, [&](const JournalOp& op) { return op.sequence == sequence; });
    }
  }
  if (!status.is_ok()) return failed(status);
  completed(sequence);
}

// Once the journal has answered everything, what it refused goes in again, in its order.
void JournalDriver::try_again() {
  for (;;) {
    std::deque<JournalOp> refused;
    bool must_wait = false;
    {
      const std::lock_guard lock(mutex_);
      if (!is_retrying_ || has_failed_) return;
      must_wait = in_call_ != 0;
      if (!must_wait) {
        refused.swap(outstanding_);
        is_retrying_ = false;
      }
    }
    if (!must_wait && refused.empty()) return;
    tell_full(true);
    thread_.pause_for(kFullPause);
    if (thread_.is_stopping()) return;
    for (auto& op : refused) {
      // Nothing is left to write of one that was cut.
      op.entries.empty() ? completed(op.sequence) : append(std::move(op));
    }
  }
}

void JournalDriver::tell_full(bool is_full) {
  // Under the lock, so that the last word is the last that is heard.
  const std::lock_guard lock(mutex_);
  if (std::exchange(is_full_, is_full) != is_full) callbacks_.on_full(is_full);
}

void JournalDriver::completed(uint64_t sequence) {
  tell_full(false);
  uint64_t until = 0;
  {
    const std::lock_guard lock(mutex_);
    out_of_order_.insert(sequence);
    const uint64_t before = completed_;
    while (!out_of_order_.empty() && *out_of_order_.begin() == completed_ + 1) {
      ++completed_;
      out_of_order_.erase(out_of_order_.begin());
    }
    if (completed_ == before) return;
    until = completed_;
  }
  callbacks_.on_done(until);
}

void JournalDriver::failed(const Status& status) {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(has_failed_, true)) return;
  }
  callbacks_.on_failure(status);
}

void JournalDriver::read(const LogRead& request,
                         std::function<void(std::vector<Entry>, Status)> done) {
  reader_.post([this, request, done = std::move(done), offset = offset_.load()] {
    std::vector<Entry> entries;
    const Status status = read_entries(journal_, offset, request.from, request.max_bytes, entries);
    std::erase_if(entries, [&](const Entry& entry) { return entry.index > request.to; });
    if (!entries.empty()) return done(std::move(entries), {});
    const bool is_transient = status.is_ok() || passes(status) ||
                              status.code() == StatusCode::COMPACTED ||
                              status.code() == StatusCode::OUT_OF_MEMORY;
    // The protocol asks again immediately.
    if (is_transient) reader_.pause_for(kFullPause);
    done({}, is_transient ? Status() : status);
  });
}

void JournalDriver::erase_through(uint64_t index, std::function<void(Result<bool>)> done) {
  // It does not count in queued_, because appends need not wait for it.
  thread_.post([this, index, done = std::move(done)] {
    const auto wanted = static_cast<uint64_t>(static_cast<int64_t>(index) + offset_);
    const Result<uint64_t> erased = journal_.erase_through(wanted);
    if (!erased) return done(erased.error());
    done(*erased >= wanted);
  });
}

void JournalDriver::stop() {
  reader_.stop();
  thread_.stop();
}

}  // namespace kvhost::leader_follower

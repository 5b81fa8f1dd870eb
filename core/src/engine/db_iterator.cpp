#include "engine/db_iterator.hpp"

#include <cstring>

#include "base/assert.hpp"
#include "engine/engine_key.hpp"
#include "engine/memory_guard.hpp"
#include "format/key_head.hpp"
#include "format/space_key.hpp"

namespace kvhost::engine {

namespace {

// Versions of one key that are passed by stepping before a seek is tried.
constexpr int kStepsBeforeSeek = 8;
// A walk that has come so far is taken for a long one, which pays for what batches read in vain.
constexpr uint32_t kStepsBeforeBatches = 12;
// Hidden keys in a row after which the empty ranges are consulted, and after which a stretch is
// worth reporting to them.
constexpr uint32_t kKeysBeforeSkip = 4;
constexpr uint32_t kKeysBetweenSkips = 16;
constexpr uint32_t kKeysBeforeReport = 24;

// Keys of one length follow each other mostly, and short ones take two loads.
void copy_key(std::string_view key, std::string& to) {
  constexpr std::size_t kHalf = 16;
  if (key.size() != to.size() || key.size() < kHalf || key.size() > 2 * kHalf) {
    to.assign(key);
    return;
  }
  std::memcpy(to.data(), key.data(), kHalf);
  std::memcpy(to.data() + key.size() - kHalf, key.data() + key.size() - kHalf, kHalf);
}

}  // namespace

DbIterator::DbIterator(Source source, IteratorBounds bounds, SequenceNumber snapshot,
                       uint64_t now_ms)
    : source_(std::move(source)),
      bounds_(std::move(bounds)),
      snapshot_(snapshot),
      now_ms_(now_ms),
      end_head_(key_head(bounds_.end)) {}

bool DbIterator::is_past_end(const Record& record) const {
  return record.head == end_head_ ? record.key >= bounds_.end : record.head > end_head_;
}

bool DbIterator::is_expired(const Record& record) const {
  return record.expires_at_ms != 0 && record.expires_at_ms <= now_ms_;
}

bool DbIterator::is_live(const Record& record) {
  if (record.type != RecordType::kPut) return false;
  if (is_expired(record)) {
    source_.state->told_expiry->note(record.expires_at_ms);
    expired_ms_ = std::max(expired_ms_, record.expires_at_ms);
    return false;
  }
  return source_.tombstones.empty() ||
         source_.tombstones.covering_sequence(record.key, snapshot_) < record.sequence;
}

template <typename Move>
void DbIterator::move(Move&& make) {
  // No frame of memory_guard.hpp: a step must cost nothing where all is well.
  plain_steps_ = 0;
  hidden_keys_ = 0;
  try {
    if (!failure_.is_ok()) failure_ = Status::ok();
    make();
    if (hidden_keys_ >= kKeysBeforeReport) report_hidden_keys();
  } catch (const std::bad_alloc&) {
    failure_ = out_of_memory();
    is_valid_ = false;
  }
}

void DbIterator::seek_to_first() {
  move([&] {
    seek_forward(bounds_.start, kMaxSequence);
    find_forward();
  });
}

void DbIterator::seek(std::string_view key) {
  move([&] {
    const EngineKey target(bounds_.space, key);
    seek_forward(std::max<std::string_view>(target.view(), bounds_.start), snapshot_);
    find_forward();
  });
}

void DbIterator::seek_to_last() {
  move([&] {
    is_forward_ = false;
    // No record has the highest number, so this stands before every version of the end.
    source_.records->seek_for_prev(bounds_.end, kMaxSequence);
    find_backward();
  });
}

void DbIterator::seek_for_prev(std::string_view key) {
  move([&] {
    const EngineKey target(bounds_.space, key);
    is_forward_ = false;
    if (target.view() >= bounds_.end) {
      source_.records->seek_for_prev(bounds_.end, kMaxSequence);
    } else {
      source_.records->seek_for_prev(std::string(target.view()) + '\0', kMaxSequence);
    }
    find_backward();
  });
}

void DbIterator::seek_forward(std::string_view engine_key, SequenceNumber sequence) {
  is_forward_ = true;
  steps_ = 0;
  source_.records->seek(engine_key, sequence);
  ahead_ = source_.records->current();
}

void DbIterator::step_forward() {
  if (ahead_.size() > 1) {
    ahead_ = ahead_.subspan(1);
  } else if (steps_ < kStepsBeforeBatches) {
    ++steps_;
    source_.records->next();
    ahead_ = source_.records->current();
  } else {
    ahead_ = source_.records->next_batch();
  }
}

// Counts saved_key_ as hidden. Returns where an empty range around it ends in the direction of the
// walk.
std::optional<std::string> DbIterator::pass_hidden_key() {
  if (++hidden_keys_ == 1) first_hidden_ = saved_key_;
  if (hidden_keys_ >= kKeysBeforeReport) last_hidden_ = saved_key_;
  if (hidden_keys_ % kKeysBetweenSkips != kKeysBeforeSkip) return std::nullopt;
  return source_.state->empty_ranges->skip(saved_key_, is_forward_, {snapshot_, now_ms_},
                                           expired_ms_);
}

void DbIterator::report_hidden_keys() {
  if (!source_.records->status().is_ok()) return;
  const auto [first, last] = std::minmax(first_hidden_, last_hidden_);
  source_.state->empty_ranges->note_empty(first, last, {snapshot_, expired_ms_});
}

// From the first version of a key to the first live key.
void DbIterator::find_forward() {
  is_valid_ = false;
  for (int newer = 0; !ahead_.empty() && !is_past_end(ahead_.front());) {
    if (ahead_.front().sequence > snapshot_) {
      if (++newer % kStepsBeforeSeek != 0) {
        step_forward();
      } else {
        saved_key_.assign(ahead_.front().key);
        seek_forward(saved_key_, snapshot_);
      }
    } else if (is_live(ahead_.front())) {
      is_valid_ = true;
      plain_steps_ = count_plain_steps();
      return;
    } else {
      pass_key_forward();
      if (!source_.records->status().is_ok()) return;
      if (const auto end = pass_hidden_key()) seek_forward(*end, kMaxSequence);
    }
  }
}

// How many records after the one that is shown are each the next live key.
std::size_t DbIterator::count_plain_steps() const {
  if (ahead_.size() == 1 || !source_.tombstones.empty() || is_past_end(ahead_.back())) return 0;
  const auto is_hidden = [this](const Record& before, const Record& record) {
    return record.type != RecordType::kPut || record.sequence > snapshot_ || is_expired(record) ||
           (record.head == before.head && is_same_key(record.key, before.key));
  };
  std::size_t steps = 0;
  while (steps + 1 < ahead_.size() && !is_hidden(ahead_[steps], ahead_[steps + 1])) ++steps;
  return steps;
}

// Moves behind the last version of the key that the walk stands on.
void DbIterator::pass_key_forward() {
  const uint64_t head = ahead_.front().head;
  copy_key(ahead_.front().key, saved_key_);
  for (int step = 0; step < kStepsBeforeSeek; ++step) {
    step_forward();
    if (ahead_.empty() || ahead_.front().head != head ||
        !is_same_key(ahead_.front().key, saved_key_))
      return;
  }
  // A seek to the key's oldest version would read every block that has one of its versions.
  seek_forward(saved_key_ + '\0', kMaxSequence);
}

// Returns whether the record is live, and copies it if so.
bool DbIterator::save_if_live(const Record& record) {
  if (!is_live(record)) return false;
  saved_value_.assign(record.value);
  saved_sequence_ = record.sequence;
  saved_expires_at_ms_ = record.expires_at_ms;
  return true;
}

// Moves from the oldest version of saved_key_ to the previous key. Returns whether saved_key_ is
// live.
bool DbIterator::pass_key_backward() {
  RecordIterator& records = *source_.records;
  const auto is_at_key = [&] { return records.valid() && records.record().key == saved_key_; };
  bool is_shown = false;
  for (int step = 0; step < kStepsBeforeSeek; ++step) {
    if (records.record().sequence <= snapshot_) is_shown = save_if_live(records.record());
    records.prev();
    if (!is_at_key()) return is_shown;
  }
  records.seek(saved_key_, snapshot_);
  is_shown = is_at_key() && save_if_live(records.record());
  if (records.status().is_ok()) records.seek_for_prev(saved_key_, kMaxSequence);
  return is_shown;
}

void DbIterator::find_backward() {
  RecordIterator& records = *source_.records;
  is_valid_ = false;
  while (records.valid() && records.record().key >= bounds_.start) {
    saved_key_.assign(records.record().key);
    const bool is_shown = pass_key_backward();
    if (!records.status().is_ok()) return;
    is_valid_ = is_shown;
    if (is_shown) return;
    if (const auto start = pass_hidden_key()) records.seek_for_prev(*start, kMaxSequence);
  }
}

void DbIterator::next() {
  if (plain_steps_ == 0) return move_next();
  --plain_steps_;
  ahead_ = ahead_.subspan(1);
}

void DbIterator::move_next() {
  KVHOST_ASSERT(is_valid_, "next() was called on an invalid iterator");
  move([&] {
    is_forward_ ? pass_key_forward() : seek_forward(saved_key_ + '\0', kMaxSequence);
    find_forward();
  });
}

void DbIterator::prev() {
  KVHOST_ASSERT(is_valid_, "prev() was called on an invalid iterator");
  move([&] { move_prev(); });
}

void DbIterator::move_prev() {
  if (is_forward_) {
    is_forward_ = false;
    saved_key_.assign(ahead_.front().key);
    source_.records->seek_for_prev(saved_key_, kMaxSequence);
  }
  find_backward();
}

std::string_view DbIterator::key() const {
  KVHOST_ASSERT(is_valid_, "key() was called on an invalid iterator");
  return user_key_of(is_forward_ ? ahead_.front().key : std::string_view(saved_key_));
}

std::string_view DbIterator::value() const {
  KVHOST_ASSERT(is_valid_, "value() was called on an invalid iterator");
  return is_forward_ ? ahead_.front().value : std::string_view(saved_value_);
}

uint64_t DbIterator::version() const {
  return is_forward_ ? ahead_.front().sequence : saved_sequence_;
}

uint64_t DbIterator::expires_at_ms() const {
  return is_forward_ ? ahead_.front().expires_at_ms : saved_expires_at_ms_;
}

}  // namespace kvhost::engine

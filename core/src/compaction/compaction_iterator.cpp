#include "compaction/compaction_iterator.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "base/assert.hpp"
#include "format/entry_hash.hpp"
#include "format/key_head.hpp"

namespace kvhost::engine {
namespace {

constexpr uint64_t kBorderBytes = uint64_t{256} << 10;

}  // namespace

CompactionIterator::CompactionIterator(Inputs inputs) : inputs_(std::move(inputs)) {
  KVHOST_ASSERT(std::ranges::is_sorted(inputs_.snapshots),
                "a compaction's snapshots are not sorted");
}

void CompactionCounts::add(const CompactionCounts& other) {
  entries_in += other.entries_in;
  entries_out += other.entries_out;
  dropped_shadowed += other.dropped_shadowed;
  dropped_deleted += other.dropped_deleted;
  dropped_expired += other.dropped_expired;
  dropped_lossy += other.dropped_lossy;
  rewritten_expired += other.rewritten_expired;
  hash_removed += other.hash_removed;
  hash_added += other.hash_added;
}

void CompactionIterator::seek(std::string_view start, std::optional<std::string_view> end,
                              std::function<Status()> at_block_border) {
  end_ = end;
  if (end) end_head_ = key_head(*end);
  at_block_border_ = std::move(at_block_border);
  if (start.empty()) {
    inputs_.records->seek_to_first();
  } else {
    inputs_.records->seek(start, kMaxSequence);
  }
  ahead_ = inputs_.records->current();
  skip_to_kept();
}

bool CompactionIterator::is_past_end(const Record& record) const {
  if (record.head != end_head_) return record.head > end_head_;
  return end_ && record.key >= *end_;
}

void CompactionIterator::step() {
  ahead_ = ahead_.size() > 1 ? ahead_.subspan(1) : inputs_.records->next_batch();
}

void CompactionIterator::next() {
  step();
  skip_to_kept();
}

SequenceNumber CompactionIterator::stripe_of(SequenceNumber sequence) const {
  if (sequence >= inputs_.floor) return sequence;
  const auto at = std::lower_bound(inputs_.snapshots.begin(), inputs_.snapshots.end(), sequence);
  return at == inputs_.snapshots.end() ? inputs_.floor : std::min(*at, inputs_.floor);
}

SequenceNumber CompactionIterator::stripe_before(SequenceNumber sequence) const {
  if (sequence > inputs_.floor) return sequence - 1;
  const auto at = std::lower_bound(inputs_.snapshots.begin(), inputs_.snapshots.end(), sequence);
  return at == inputs_.snapshots.begin() ? 0 : *std::prev(at);
}

void CompactionIterator::skip_to_kept() {
  for (valid_ = false; !valid_ && !ahead_.empty() && may_go_on();) {
    const Record& record = ahead_.front();
    if (is_past_end(record)) return;
    ++counts_.entries_in;
    bytes_in_ += record.key.size() + record.value.size();
    const Verdict verdict = judge(record);
    if (verdict == Verdict::kKeep) {
      ++counts_.entries_out;
      valid_ = true;
    } else {
      count_drop(verdict, record);
      step();
    }
  }
}

bool CompactionIterator::may_go_on() {
  if (bytes_in_ < next_border_) return true;
  next_border_ = bytes_in_ + kBorderBytes;
  if (at_block_border_) stopped_ = at_block_border_();
  return stopped_.is_ok();
}

CompactionIterator::Verdict CompactionIterator::judge(const Record& record) {
  const SequenceNumber stripe = stripe_of(record.sequence);
  if (has_key_ && is_same_key(key_, record.key)) {
    if (stripe == key_stripe_) return Verdict::kShadowed;
  } else {
    key_.assign(record.key);
    has_key_ = true;
  }
  key_stripe_ = stripe;
  if (!inputs_.tombstones.empty() &&
      inputs_.tombstones.covering_sequence(record.key, stripe) > record.sequence) {
    return Verdict::kDeleted;
  }
  if (inputs_.cut != nullptr && inputs_.cut->drops(record)) return Verdict::kLost;
  if (inputs_.newer != nullptr && inputs_.newer->hides(record)) return Verdict::kShadowed;
  const bool has_expired = record.type == RecordType::kPut && record.expires_at_ms != 0 &&
                           record.expires_at_ms <= inputs_.now_ms;
  record_ = record;
  if (record.type == RecordType::kPut && !has_expired) return Verdict::kKeep;
  if (is_in_oldest_stripe(record.sequence) && !inputs_.older.may_hold(record.key)) {
    KVHOST_INVARIANT(inputs_.snapshots.empty() || inputs_.snapshots.front() >= record.sequence,
                     "a tombstone or an expired put is dropped although a snapshot predates it");
    return has_expired ? Verdict::kExpired : Verdict::kDeleted;
  }
  if (has_expired) {
    record_ = {record.key, {}, record.sequence, RecordType::kTombstone, 0};
    ++counts_.rewritten_expired;
    counts_.hash_removed += record_hash(record);
    counts_.hash_added += record_hash(record_);
  }
  return Verdict::kKeep;
}

void CompactionIterator::count_drop(Verdict verdict, const Record& record) {
  counts_.hash_removed += record_hash(record);
  switch (verdict) {
    case Verdict::kShadowed:
      ++counts_.dropped_shadowed;
      break;
    case Verdict::kDeleted:
      ++counts_.dropped_deleted;
      break;
    case Verdict::kExpired:
      ++counts_.dropped_expired;
      break;
    case Verdict::kLost:
      ++counts_.dropped_lossy;
      break;
    case Verdict::kKeep:
      break;
  }
}

std::vector<RangeTombstone> CompactionIterator::range_tombstones() const {
  std::vector<RangeTombstone> kept;
  // By number: where in `kept` the stretch is that ends where the fragment at hand may begin.
  std::map<SequenceNumber, std::size_t> open;
  const FragmentedRangeTombstones& all = inputs_.tombstones;
  for (std::size_t i = 0; i < all.fragment_count(); ++i) {
    SequenceNumber sequence = all.newest_over(i, kMaxSequence);
    if (sequence == 0) continue;
    const auto [start, end] = all.fragment(i);
    const bool hides_older = inputs_.older.may_overlap(start, end);
    while (sequence != 0) {
      if (is_in_oldest_stripe(sequence) && !hides_older) break;
      const auto before = open.find(sequence);
      if (before != open.end() && kept[before->second].end == start) {
        kept[before->second].end = end;
      } else {
        open[sequence] = kept.size();
        kept.push_back({start, end, sequence});
      }
      // Of each stripe the newest: the next one is what the snapshot before this number sees.
      sequence = all.newest_over(i, stripe_before(sequence));
    }
  }
  return kept;
}

}  // namespace kvhost::engine

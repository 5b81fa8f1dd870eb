// The resolver's operations and conditions on leases, tracked key spaces and the facts of keys.
#include <compare>
#include <string>

#include "base/assert.hpp"
#include "engine/batch_resolver.hpp"
#include "format/space_key.hpp"

namespace kvhost::engine {
namespace {

bool is_in_relation(std::strong_ordering order, Comparison::Relation relation) {
  switch (relation) {
    case Comparison::Relation::kEqual:
      return std::is_eq(order);
    case Comparison::Relation::kNotEqual:
      return std::is_neq(order);
    case Comparison::Relation::kLess:
      return std::is_lt(order);
    default:
      return std::is_gt(order);
  }
}

int64_t fact_of(const kvh_key_facts& facts, Comparison::Field field) {
  switch (field) {
    case Comparison::Field::kRevision:
      return static_cast<int64_t>(facts.revision);
    case Comparison::Field::kCreated:
      return static_cast<int64_t>(facts.created);
    case Comparison::Field::kChanges:
      return static_cast<int64_t>(facts.changes);
    default:
      return facts.lease;
  }
}

}  // namespace

Result<kvh_key_facts> BatchResolver::facts_of(uint32_t space, std::string_view key,
                                              const GetResult& record) {
  if (!record.found()) return kvh_key_facts{};
  if (!is_tracked(space)) return key_facts(record.version, {});
  if (const auto own = side_.facts_of(record.version)) return *own;
  KVHOST_TRY_ASSIGN(const GetResult side, current(facts_space(space), key));
  return key_facts(record.version, side.value.view());
}

Result<SideEffects::Previous> BatchResolver::previous_of(const BatchOp& op) {
  if (op.type == OpType::kDeleteRange) return SideEffects::Previous();
  KVHOST_TRY_ASSIGN(const GetResult old, current(op.space, op.key));
  KVHOST_TRY_ASSIGN(const kvh_key_facts facts, facts_of(op.space, op.key, old));
  return SideEffects::Previous{facts, old.expires_at_ms};
}

Result<bool> BatchResolver::compare_key(const BatchCondition& condition, std::string_view key,
                                        const GetResult& record) {
  const Comparison& how = condition.comparison;
  if (how.field == Comparison::Field::kValue) {
    return record.found() && is_in_relation(record.value.view() <=> condition.value, how.relation);
  }
  KVHOST_TRY_ASSIGN(const kvh_key_facts facts, facts_of(condition.space, key, record));
  return is_in_relation(fact_of(facts, how.field) <=> static_cast<int64_t>(condition.version),
                        how.relation);
}

// The keys are those of the published state and those that the group has written.
Result<bool> BatchResolver::compare_range(const BatchCondition& condition) {
  if (memory_only_) return refuse_disk();
  const Comparison& how = condition.comparison;
  const Range range{condition.space, std::string(condition.key),
                    how.end ? std::optional(std::string(*how.end)) : std::nullopt};
  bool holds = true;
  bool is_empty = true;
  const auto compare = [&](std::string_view key) -> Status {
    KVHOST_TRY_ASSIGN(const GetResult record, current(condition.space, key));
    if (!holds || !record.found()) return {};
    is_empty = false;
    KVHOST_TRY_ASSIGN(holds, compare_key(condition, key, record));
    return {};
  };
  if (!range.end || range.start < *range.end) {
    KVHOST_TRY_ASSIGN(const auto rows, reader_.latest_rows(range, now_ms_));
    for (rows->seek_to_first(); holds && rows->valid(); rows->next()) {
      KVHOST_TRY(compare(rows->key()));
    }
    KVHOST_TRY(rows->status());
  }
  if (!tracks_pending_) catch_up();
  const std::string end = how.end ? space_key(range.space, *how.end) : space_end_key(range.space);
  for (const std::string_view key : pending_.keys_in(space_key(range.space, range.start), end)) {
    KVHOST_TRY(compare(user_key_of(key)));
  }
  return is_empty ? compare_key(condition, {}, GetResult()) : Result<bool>(holds);
}

Status BatchResolver::check_lease(int64_t lease, Status& outcome) {
  KVHOST_TRY_ASSIGN(const GetResult open,
                    current(kLeaseSpace, lease_key(LeaseRecord::kOpen, lease)));
  if (!open.found()) {
    outcome = {StatusCode::KEY_ABSENT, "lease " + std::to_string(lease) +
                                           " does not exist or has ended; nothing was written"};
  }
  return {};
}

// Whether a replica still has an expired record depends on its compactions, so the decision rests
// on the facts, which do not expire.
Status BatchResolver::erase_version(const BatchOp& op, OpResult& result) {
  KVHOST_TRY_ASSIGN(const GetResult old, current(op.space, op.key));
  uint64_t version = old.version;
  if (!old.found() && is_tracked(op.space)) {
    KVHOST_TRY_ASSIGN(const GetResult side, current(facts_space(op.space), op.key));
    version = version_in(side.value.view());
  }
  result.existed = version != 0 && version == op.version;
  if (!result.existed) {
    encoder_.nothing();
    return {};
  }
  encoder_.erase(op.space, op.key);
  ++counts_.deletes;
  return {};
}

Status BatchResolver::track(const BatchOp& op) {
  KVHOST_ASSERT(op.space < kTrackableSpaces, "a batch tracks a space that cannot be tracked");
  TrackingRecord record = changed_tracking_.value_or(tracked_.record());
  uint64_t& from = record.from.at(op.space);
  if (op.version == kUntrack) {
    from = 0;
    side_.add_untracking(op.space, next_sequence_);
  } else if (op.version >= next_sequence_) {
    return {StatusCode::INVALID_ARGUMENT, "revision " + std::to_string(op.version) +
                                              " is in the future; the newest one is " +
                                              std::to_string(next_sequence_ - 1)};
  } else if (from == 0) {
    from = next_sequence_;
  } else if (op.version > from) {
    from = op.version;
  } else if (op.version != 0) {
    return {StatusCode::COMPACTED,
            "the revisions before " + std::to_string(from) + " are compacted already"};
  }
  const std::string bytes = record.encode();
  grow(bytes.size());
  encoder_.put(kTrackingSpace, {}, bytes, 0);
  tracked_mask_ = record.mask();
  changed_tracking_ = record;
  return {};
}

void BatchResolver::publish_tracking() noexcept {
  if (changed_tracking_) tracked_.publish(*changed_tracking_);
}

void BatchResolver::note_side_effects(const BatchOp& op, std::size_t start,
                                      const SideEffects::Previous& previous) {
  if (is_tracked(op.space) && op.type != OpType::kTrack) {
    Decoder from(std::string_view(buffer_).substr(start));
    const std::optional<Effect> effect = read_effect(from);
    KVHOST_ASSERT(effect.has_value(), "an encoded write effect cannot be decoded");
    if (effect) side_.add_tracked(op, *effect, next_sequence_, previous);
  }
  if (op.lease != 0) side_.add_member(op, next_sequence_);
}

Status BatchResolver::encode_side_effects(Status& outcome) {
  if (batch_bytes_ + side_.bytes() > kMostBytesWithCopies) {
    outcome = {StatusCode::TOO_LARGE,
               "the keys of the batch are too large for their side records; nothing was written"};
    return {};
  }
  // An untracking cannot be undone, and it is small.
  if (!changed_tracking_ && !extents_.empty() &&
      buffer_.size() + side_.bytes() > kMostBytesWithCopies) {
    return {StatusCode::OVERLOADED, "too many large batches are being written"};
  }
  grow(side_.bytes());
  const uint64_t revision = next_sequence_ + side_.size() - 1;
  for (std::size_t i = 0; i < side_.size(); ++i) {
    const std::size_t start = buffer_.size();
    side_.encode(i, revision, encoder_);
    note_last_effect(start);
  }
  return {};
}

}  // namespace kvhost::engine

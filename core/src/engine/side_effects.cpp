#include "engine/side_effects.hpp"

#include <algorithm>
#include <string>

#include "base/assert.hpp"
#include "format/space_key.hpp"

namespace kvhost::engine {
namespace {

// The most that a side record takes beside the keys of its operation.
constexpr uint64_t kSideRecordBytes = 96;
constexpr std::size_t kKeptSideEntries = 4096;

}  // namespace

void SideEffects::clear() {
  entries_.clear();
  if (entries_.capacity() > kKeptSideEntries) entries_.shrink_to_fit();
  bytes_ = 0;
}

void SideEffects::add(const Entry& entry) {
  KVHOST_INVARIANT(entries_.empty() || entries_.back().version <= entry.version,
                   "side records are not in the order of their operations");
  entries_.push_back(entry);
  bytes_ += kSideRecordBytes + entry.key.size() + entry.end.value_or("").size();
}

void SideEffects::add_tracked(const BatchOp& op, const Effect& effect, uint64_t version,
                              const Previous& previous) {
  const uint32_t facts = facts_space(op.space);
  if (effect.type == EffectType::kNothing) return;
  if (effect.type == EffectType::kRangeTombstone) {
    // The entries of the expiry index stay until they are due.
    return add({Kind::kEraseRange, version, facts, op.key,
                op.has_end ? std::optional(op.value) : std::nullopt});
  }
  if (effect.type == EffectType::kTombstone) {
    add({Kind::kErase, version, facts, op.key});
  } else {
    const kvh_key_facts next{0, previous.facts.created, previous.facts.changes + 1, op.lease};
    add({Kind::kFacts, version, facts, op.key, {}, 0, next});
  }
  const uint32_t index = expiry_space(op.space);
  if (previous.expires_at_ms != 0 && previous.expires_at_ms != effect.expires_at_ms) {
    add({Kind::kEraseExpiry, version, index, op.key, {}, previous.expires_at_ms});
  }
  if (effect.expires_at_ms != 0) {
    add({Kind::kExpiry, version, index, op.key, {}, effect.expires_at_ms});
  }
}

void SideEffects::add_member(const BatchOp& leased_put, uint64_t version) {
  add({Kind::kMember,
       version,
       leased_put.space,
       leased_put.key,
       {},
       0,
       {0, 0, 0, leased_put.lease}});
}

void SideEffects::add_untracking(uint32_t space, uint64_t version) {
  add({Kind::kEraseRange, version, facts_space(space)});
  add({Kind::kEraseRange, version, expiry_space(space)});
}

std::optional<kvh_key_facts> SideEffects::facts_of(uint64_t version) const {
  const auto found = std::ranges::lower_bound(entries_, version, {}, &Entry::version);
  if (found == entries_.end() || found->version != version) return std::nullopt;
  KVHOST_INVARIANT(found->kind == Kind::kFacts, "a put in a tracked space has no facts");
  return found->facts;
}

void SideEffects::encode(std::size_t index, uint64_t revision, LogBatchEncoder& encoder) const {
  const Entry& entry = entries_[index];
  std::string version;
  append_varint64(version, entry.version);
  switch (entry.kind) {
    case Kind::kFacts: {
      kvh_key_facts facts = entry.facts;
      facts.revision = revision;
      if (facts.created == 0) facts.created = revision;
      return encoder.put(entry.space, entry.key, encode_key_facts(entry.version, facts), 0);
    }
    case Kind::kErase:
      return encoder.erase(entry.space, entry.key);
    case Kind::kEraseRange:
      return encoder.erase_range(
          space_key(entry.space, entry.key),
          entry.end ? space_key(entry.space, *entry.end) : space_end_key(entry.space));
    case Kind::kExpiry:
      return encoder.put(entry.space, expiry_key(entry.expires_at_ms, entry.key), version, 0);
    case Kind::kEraseExpiry:
      return encoder.erase(entry.space, expiry_key(entry.expires_at_ms, entry.key));
    case Kind::kMember:
      return encoder.put(kLeaseSpace, member_key(entry.facts.lease, entry.space, entry.key),
                         version, 0);
  }
}

}  // namespace kvhost::engine

#include "protocol/replica_log.hpp"

#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {
namespace {

// A cut costs two syncs: it must be worth them.
constexpr uint64_t kSmallestCut = 16;

}  // namespace

ReplicaLog::ReplicaLog(const ReplicaSettings& settings, Storage& storage, uint64_t applied)
    : settings_(settings),
      self_(node_key(settings.node_id)),
      storage_(storage),
      state_(storage.state()) {
  if (storage_.is_fresh()) state_.base.members = settings_.members;
  restart();
  last_stamp_ms_ = state_.base.now_ms;
  commit_ = std::max(applied, last_index());
  storage_.restored(last_index());
}

void ReplicaLog::restart() {
  reset(state_.base.position);
  configs_.assign(1, {base().index, state_.base.members});
}

void ReplicaLog::restore(Entry entry) {
  add(std::move(entry));
  storage_.restored(last_index());
  forget(last_index());
}

// ---- entries

std::vector<Entry> ReplicaLog::slice(uint64_t first) const {
  KVHOST_INVARIANT(first >= memory_first(), "a slice begins before the entries in memory");
  std::vector<Entry> entries;
  uint64_t bytes = 0;
  for (uint64_t i = first; i <= last_index() && bytes < settings_.max_append_bytes; ++i) {
    entries.push_back(at(i));
    bytes += entries.back().payload.bytes.size();
  }
  return entries;
}

LogPosition ReplicaLog::durable_position() const {
  const auto epoch = epoch_at(storage_.durable_index());
  return epoch ? LogPosition{*epoch, storage_.durable_index()} : base();
}

void ReplicaLog::add(Entry entry) {
  last_stamp_ms_ = std::max(last_stamp_ms_, entry.now_ms());
  if (entry.kind() == EntryKind::kBatch) last_batch_ = entry.index;
  if (entry.kind() == EntryKind::kMembers) {
    auto members = Members::decode(entry.body());
    if (members) configs_.push_back({entry.index, std::move(*members)});
  }
  append(std::move(entry));
}

void ReplicaLog::append_entry(Entry entry) {
  storage_.append(entry);
  add(std::move(entry));
}

void ReplicaLog::order(Epoch epoch, EntryKind kind, DraftPayload payload) {
  KVHOST_INVARIANT(epoch == state_.promised && epoch.node == self_,
                   "a node orders an entry outside its own promised epoch");
  const uint64_t stamp = std::max(last_stamp_ms_, settings_.now_ms ? settings_.now_ms() : 0);
  append_entry(Entry::order(last_index() + 1, epoch, kind, stamp, std::move(payload)));
}

// Takes over what follows `matched`, which both logs have. Own entries go only where another stands
// in their place: what was acknowledged here is never dropped for a moment.
Result<uint64_t> ReplicaLog::merge(const std::string& source, uint64_t matched,
                                   std::span<Entry> entries, Actions& out) {
  matched = std::max(matched, base().index);
  for (Entry& entry : entries) {
    if (entry.index <= matched) continue;
    if (entry.index != matched + 1) break;
    matched = entry.index;
    const auto own = epoch_at(entry.index);
    if (own && *own == entry.epoch()) continue;
    if (own && entry.index <= commit_) {
      return Status(StatusCode::CORRUPTION, "the nodes' histories have diverged: the log of " +
                                                source + " has " + to_string(entry.position()) +
                                                ", but this node has committed " +
                                                to_string(LogPosition{*own, entry.index}));
    }
    if (own) discard_after(entry.index - 1, out);
    if (entry.kind() == EntryKind::kMembers) out.members_changed = true;
    append_entry(std::move(entry));
  }
  return matched;
}

void ReplicaLog::discard_after(uint64_t index, Actions& out) {
  KVHOST_ASSERT(index >= commit_, "a committed entry is truncated");
  storage_.truncate_after(index, out);
  truncate_after(index);
  last_batch_ = std::min(last_batch_, index);
  std::erase_if(configs_, [&](const Config& config) { return config.index > index; });
  out.members_changed = true;
}

void ReplicaLog::cut_log(uint64_t limit, uint64_t needed, Actions& out) {
  uint64_t target = std::min({limit, needed, index_with_bytes_above(settings_.retain_min_bytes)});
  target = std::max(target, std::min(limit, index_with_bytes_above(settings_.retain_max_bytes)));
  // Unreadable entries are of no use, and they would stop the next start.
  const uint64_t corrupt = std::min(limit, unreadable_);
  if (target < base().index + kSmallestCut && corrupt <= base().index) return;
  target = std::max(target, corrupt);
  KVHOST_INVARIANT(target <= commit_ && target <= storage_.durable_index(),
                   "the log discards an entry that is not committed and durable");
  move_base({{*epoch_at(target), target}, members_at(target), last_stamp_ms_}, out);
}

void ReplicaLog::cut_for_erasure(uint64_t index, Actions& out) {
  // A crash can keep the new base and lose the journal's truncation, so that one is repeated.
  if (index <= base().index) return storage_.truncate_before(base().index + 1, out);
  KVHOST_INVARIANT(index <= commit_ && index <= storage_.durable_index(),
                   "the log erases an entry that is not committed and durable");
  move_base({{*epoch_at(index), index}, members_at(index), last_stamp_ms_}, out);
}

void ReplicaLog::move_base(LogBase base, Actions& out) {
  const uint64_t target = base.position.index;
  state_.base = std::move(base);
  storage_.put_state(out);
  storage_.truncate_before(target + 1, out);
  cut(target);
  while (configs_.size() > 1 && configs_[1].index <= target) configs_.erase(configs_.begin());
  configs_.front().index = std::min(configs_.front().index, target);
}

void ReplicaLog::begin_cluster(Actions& out) {
  KVHOST_ASSERT(storage_.is_fresh(), "a member of a cluster forms another one");
  state_.incarnation = settings_.seed == 0 ? 1 : settings_.seed;
  state_.promised = state_.reign = {state_.promised.counter + 1, self_};
  // The state as this node has it is index 1: the others begin with a checkpoint of it.
  state_.base.position = {state_.promised, 1};
  state_.base.members = settings_.members;
  state_.base.now_ms = settings_.now_ms ? settings_.now_ms() : 0;
  storage_.reset(1, out);
  storage_.put_promise(out);
  restart();
  last_stamp_ms_ = state_.base.now_ms;
  commit_ = 1;
}

LogPosition ReplicaLog::finish_install(Actions& out) {
  const HardState::Install install = std::move(*state_.installing);
  state_.installing.reset();
  const bool has_joined = storage_.is_fresh();
  state_.incarnation = install.incarnation;
  state_.promised = std::max(state_.promised, install.promised);
  state_.reign = {};  // it came from a later leader
  // Some may have been replaced meanwhile.
  for (auto& [key, identity] : state_.known) identity = 0;
  const uint64_t index = install.base.position.index;
  if (!has_joined && covers(install.base.position)) {
    // The entries above the checkpoint may have counted towards a write quorum.
    move_base(install.base, out);
    storage_.extend_promise();
  } else {
    state_.base = install.base;
    storage_.reset(index, out);
    storage_.put_promise(out);
    restart();
    last_batch_ = std::min(last_batch_, index);
  }
  commit(index);
  unreadable_ = 0;
  last_stamp_ms_ = std::max(last_stamp_ms_, install.base.now_ms);
  return install.base.position;
}

// ---- memberships

const Members& ReplicaLog::members_at(uint64_t index) const {
  const auto found = std::find_if(configs_.rbegin(), configs_.rend(),
                                  [&](const Config& config) { return config.index <= index; });
  return found == configs_.rend() ? configs_.front().members : found->members;
}

std::vector<const Members*> ReplicaLog::deciding() const {
  std::vector<const Members*> all{&configs_.back().members};
  const bool is_joint = configs_.size() > 1 && is_changing();
  if (is_joint) all.push_back(&configs_[configs_.size() - 2].members);
  return all;
}

bool ReplicaLog::decides(NodeKey key) const {
  const auto all = deciding();
  return std::any_of(all.begin(), all.end(),
                     [&](const Members* members) { return members->contains(key); });
}

bool ReplicaLog::was_member(NodeKey key) const {
  const auto before = std::find_if(configs_.rbegin(), configs_.rend(), [&](const Config& config) {
    return config.members != members();
  });
  return before != configs_.rend() && before->members.contains(key);
}

bool ReplicaLog::reads_are_linearizable() const {
  const auto all = deciding();
  return std::all_of(all.begin(), all.end(),
                     [](const Members* members) { return members->reads_are_linearizable(); });
}

}  // namespace kvhost::leader_follower

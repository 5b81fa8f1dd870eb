#include "mover.hpp"

#include <algorithm>
#include <string>

#include "kvhost/assert.hpp"
#include "registry.hpp"

namespace kvhost::sharding {
namespace {

using namespace std::chrono_literals;

// The slots thaw if the last changes need more than one batch and this time.
constexpr auto kLongestFreeze = 100ms;
constexpr auto kLongestIdle = 50ms;
// Clients would wait for as long as the target's clock is behind.
constexpr uint64_t kMostClockLagMs = 5'000;

std::vector<std::string> peer_endpoints(const Ownership& own, const ShardMap& map) {
  const Shard* const peer = map.find(own.peer);
  return peer == nullptr ? std::vector<std::string>() : peer->addresses("tcp");
}

// A move that has committed leaves the map only after the target has activated it.
bool was_aborted(const Ownership& own, const ShardMap& map) {
  const Shard* const self = map.find(own.shard);
  return map.epoch >= own.epoch && (map.moves.empty() || map.moves.front().epoch > own.epoch) &&
         self != nullptr && (self->slots & own.moving).empty();
}

Status with_remedy_for_overload(const Status& failure) {
  const StatusCode code = failure.code();
  if (code != StatusCode::OVERLOADED && code != StatusCode::DEADLINE_EXCEEDED &&
      code != StatusCode::OUTCOME_UNKNOWN) {
    return failure;
  }
  return failure.with_message(failure.message() +
                              "; if the handover keeps failing, reduce the write load");
}

}  // namespace

Mover::Mover(const Context& context, const Settings& settings, const Group& group, Worker& worker,
             const Role& role)
    : group_(group),
      worker_(worker),
      role_(role),
      log_(context.log()),
      moved_bytes_(
          context.metrics()
              .counter("kvhost_shard_copied_bytes_total",
                       "Bytes of existing records that this node has copied to other shards.")
              .series()),
      pauses_(context.metrics()
                  .histogram("kvhost_shard_pause_seconds",
                             "How long this node's moves have held writes to the moving slots.", {},
                             {0.01, 0.025, 0.05, 0.1, 0.2, 0.5, 1, 5})
                  .series()),
      link_(settings) {}

Status Mover::step() {
  if (!may_work()) return {};
  KVHOST_TRY_ASSIGN(const Stored<ShardMap> copy_of_map, group_.map());
  KVHOST_TRY_ASSIGN(Stored<Ownership> own, group_.ownership(ReadLevel::kLocal));
  KVHOST_TRY_ASSIGN(const auto standing, group_.load<Standing>(kStandingKey, ReadLevel::kLocal));
  const ShardMap& map = copy_of_map.record;
  const Ownership& record = own.record;
  const uint64_t closed_epoch = standing.record.closed_epoch;
  if (record.is_suspended || closed_epoch == kHalted) return {};
  if (!map.moves.empty() && map.moves.front().from == record.shard &&
      map.moves.front().epoch > std::max(record.epoch, closed_epoch) &&
      record.stage == MoveStage::kIdle) {
    KVHOST_TRY(begin(own, map.moves.front()));
  }
  // An earlier attempt failed while the slots were frozen.
  if (record.stage == MoveStage::kFrozen) KVHOST_TRY(enter(own, MoveStage::kCopying));
  if (record.stage == MoveStage::kCopying && map.is_cancelled) {
    KVHOST_TRY(enter(own, MoveStage::kIdle));
    log_.info("move " + std::to_string(record.epoch) + " was cancelled");
  }
  if (record.stage == MoveStage::kCopying) KVHOST_TRY(copy(own, map));
  if (record.stage == MoveStage::kReleased) KVHOST_TRY(hand_over(own, map));
  if ((record.stage == MoveStage::kImporting || record.stage == MoveStage::kSealed) &&
      was_aborted(record, map)) {
    KVHOST_TRY(enter(own, MoveStage::kDropping));
  }
  if (record.stage == MoveStage::kCleaning || record.stage == MoveStage::kDropping) {
    KVHOST_TRY(delete_moving_keys(own));
  }
  return {};
}

// Also writes the other fields of `own`, which the caller may have changed.
Status Mover::enter(Stored<Ownership>& own, MoveStage stage) {
  Ownership next = own.record;
  next.stage = stage;
  KVHOST_TRY_ASSIGN(own.version, group_.commit(Batch().change(own, next)));
  own.record.stage = stage;
  return {};
}

Status Mover::begin(Stored<Ownership>& own, const SlotMove& move) {
  if (!(move.slots - own.record.served()).empty()) {
    return {StatusCode::CONFLICT, "this shard does not serve all the slots that it should move"};
  }
  own.record.epoch = move.epoch;
  own.record.moving = move.slots;
  own.record.peer = move.to;
  KVHOST_TRY(enter(own, MoveStage::kCopying));
  copied_keys_ = 0;
  log_.info("move " + std::to_string(move.epoch) + ": copying the slots " + move.slots.to_string() +
            " to " + move.to);
  return {};
}

Status Mover::copy(Stored<Ownership>& own, const ShardMap& map) {
  Copier copier(group_, link_, own.record, peer_endpoints(own.record, map), sent_);
  KVHOST_TRY(copier.open());
  KVHOST_TRY_ASSIGN(const Stored<Ownership> current, group_.ownership());
  if (current.version != own.version) return {};
  total_keys_ = group_.key_count() * own.record.moving.count() / own.record.slots.count();
  KVHOST_TRY_ASSIGN(const bool is_ready, catch_up(copier));
  if (!is_ready) return {};
  const Status released = freeze_and_release(own, copier);
  if (own.record.stage == MoveStage::kFrozen) {
    // If the release did succeed, this fails. If it fails for another reason, the next step thaws.
    static_cast<void>(enter(own, MoveStage::kCopying));
    record_pause();
  }
  return with_remedy_for_overload(released);
}

Result<bool> Mover::catch_up(Copier& copier) {
  for (Clock::time_point next_page; may_work();) {
    KVHOST_TRY_ASSIGN(const Stored<ShardMap> map, group_.map());
    if (map.record.is_cancelled) break;
    const uint64_t rate = std::max<uint64_t>(map.record.bytes_per_second, 10);
    const Clock::time_point now = Clock::now();
    const Result<uint64_t> bytes =
        copier.advance(now < next_page ? 0 : std::min(rate / 10, kMostBatchBytes), kStepTimeout);
    if (bytes.status().code() == StatusCode::COMPACTED) {
      log_.warning("the copy starts again, because this node's history lacks some changes");
      KVHOST_TRY(copier.restart());
      continue;
    }
    KVHOST_TRY(bytes.status());
    moved_bytes_.add(static_cast<double>(*bytes));
    copied_keys_ = copier.state().copied_keys;
    if (*bytes != 0) next_page = now + std::chrono::microseconds(*bytes * 1'000'000 / rate);
    if (copier.state().now_ms + kMostClockLagMs < group_.now_ms() && copier.is_caught_up()) {
      return Status(StatusCode::STALLED,
                    "the move is waiting, because the target's clock is more than 5 s behind");
    }
    worker_.note({});

    if (copier.is_caught_up()) {
      if (copier.state().is_sealed) return true;
      KVHOST_TRY(copier.seal());
    } else if (copier.has_only_deleted_ranges() && !copier.state().is_sealed) {
      // Otherwise range deletes on the target could add ranges as fast as they are copied.
      KVHOST_TRY(copier.seal());
    } else if (copier.is_near_newest() && copier.state().pending) {
      worker_.pause(std::min<Clock::duration>(next_page - Clock::now(), kLongestIdle));
    }
  }
  return false;
}

Status Mover::freeze_and_release(Stored<Ownership>& own, Copier& copier) {
  frozen_at_ = Clock::now();
  KVHOST_TRY(enter(own, MoveStage::kFrozen));
  // At least one batch must follow the freeze, to outdate the cursor of any other mover.
  for (bool is_complete = false; !is_complete;) {
    KVHOST_TRY(copier.advance(kMostBatchBytes, kUrgentStepTimeout).status());
    is_complete = copier.state().source_version >= own.version && !copier.state().pending;
    if (!is_complete && Clock::now() > frozen_at_ + kLongestFreeze) {
      return {StatusCode::OVERLOADED, "the move is waiting, because its slots change too fast"};
    }
  }
  KVHOST_ASSERT(copier.state().source_version >= own.version,
                "slots would be released although the target lacks changes from before the freeze");
  Ownership next = own.record;
  next.stage = MoveStage::kReleased;
  next.slots = next.slots - next.moving;
  next.frozen_version = own.version;
  KVHOST_TRY_ASSIGN(const uint64_t last,
                    group_.commit(Batch().change(own, next).erase(shard_keys::kHandover)));
  own.version = last - 1;
  own.record = std::move(next);
  return {};
}

// A node that has taken over a move does not know when its freeze began.
void Mover::record_pause() {
  const Clock::time_point since = std::exchange(frozen_at_, {});
  if (since == Clock::time_point()) return;
  pauses_.observe(std::chrono::duration<double>(Clock::now() - since).count());
}

Status Mover::hand_over(Stored<Ownership>& own, const ShardMap& map) {
  const Ownership& record = own.record;
  KVHOST_ASSERT(record.stage == MoveStage::kReleased && (record.moving & record.slots).empty(),
                "the target would be activated before the source has released the slots");
  if (std::exchange(timed_epoch_, record.epoch) != record.epoch) {
    release_time_ms_ = group_.now_ms();
  }
  Copier copier(group_, link_, record, peer_endpoints(record, map), sent_);
  Status activated = copier.activate(record.frozen_version, release_time_ms_);
  for (const auto end = Clock::now() + 1s;
       activated.code() == StatusCode::STALLED && Clock::now() < end && worker_.pause(2ms);) {
    activated = copier.activate(record.frozen_version, release_time_ms_);
  }
  KVHOST_TRY(activated);
  KVHOST_TRY(enter(own, MoveStage::kCleaning));
  record_pause();
  log_.info("move " + std::to_string(record.epoch) + ": " + record.peer + " now serves the slots " +
            record.moving.to_string());
  return {};
}

Status Mover::delete_moving_keys(Stored<Ownership>& own) {
  KVHOST_ASSERT((own.record.moving & own.record.slots).empty(),
                "a shard is about to delete the keys of slots that it owns");
  for (auto next = own.record.moving.empty() ? std::nullopt : std::optional<std::string>("");
       may_work();) {
    Batch batch;
    if (next) {
      KVHOST_TRY_ASSIGN(Page page, group_.deletes_for(own.record.moving, *next, std::nullopt));
      batch.rows = std::move(page.rows);
      next = std::move(page.next);
    } else {
      KVHOST_TRY_ASSIGN(const std::vector<Row> pending_ranges,
                        group_.list(shard_keys::kToCopy, 1000));
      if (pending_ranges.empty()) return enter(own, MoveStage::kIdle);
      for (const Row& pending : pending_ranges) batch.erase(pending.key);
    }
    batch.require(shard_keys::kOwnership, own.version).erase(shard_keys::kCursor);
    KVHOST_TRY(group_.commit(batch).status());
    worker_.note({});
  }
  return {};
}

}  // namespace kvhost::sharding

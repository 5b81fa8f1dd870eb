#include "importer.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "pending_ranges.hpp"
#include "registry.hpp"
#include "roster.hpp"

namespace kvhost::sharding {
namespace {

struct ImportCursor {
  uint64_t source_version = 0;
  uint64_t copied_keys = 0;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(source_version, copied_keys);
  }
};

bool is_importing(const Ownership& own) {
  return own.stage == MoveStage::kImporting || own.stage == MoveStage::kSealed;
}

Result<ImportState> state_of(const Group& group, const Stored<ImportCursor>& cursor,
                             bool is_sealed) {
  KVHOST_TRY_ASSIGN(std::optional<PendingRange> pending, first_pending(group));
  return ImportState{cursor.version, cursor.record.source_version, cursor.record.copied_keys,
                     is_sealed,      std::move(pending),           group.now_ms()};
}

// The cursor comes last, which hides the batch from watches and makes its version the token.
Result<ImportState> commit_step(const Group& group, Batch& batch, const ImportStep& step,
                                bool is_sealed) {
  const ImportCursor cursor{step.source_version, step.copied_keys};
  batch.version_floor = step.version_floor;
  KVHOST_TRY_ASSIGN(const uint64_t token, group.commit(batch.put(shard_keys::kCursor, cursor)));
  return state_of(group, {cursor, token}, is_sealed);
}

Result<ImportState> begin_import(const Group& group, const Stored<Ownership>& own,
                                 const ImportStep& step) {
  if (own.record.stage != MoveStage::kIdle) {
    return Status(StatusCode::CONFLICT, "it is still busy with an earlier move");
  }
  if (!(own.record.slots & step.move.slots).empty()) {
    return Status(StatusCode::CONFLICT,
                  "it already owns some of these slots; were the shards restored from different "
                  "backups?");
  }
  Ownership next = own.record;
  next.epoch = step.move.epoch;
  next.stage = MoveStage::kImporting;
  next.moving = step.move.slots;
  next.peer = step.move.from;
  Batch batch;
  copy_everything(batch.change(own, next), false);
  return commit_step(group, batch, step, false);
}

Result<ImportState> activate(const Group& group, const Stored<Ownership>& own,
                             const ImportStep& step) {
  KVHOST_TRY_ASSIGN(const auto cursor, group.load<ImportCursor>(shard_keys::kCursor));
  KVHOST_TRY_ASSIGN(const ImportState state, state_of(group, cursor, true));
  if (own.record.stage != MoveStage::kSealed || state.pending ||
      state.source_version < step.source_version) {
    return Status(StatusCode::CONFLICT,
                  "its import is incomplete; were the shards restored from different backups?");
  }
  // Otherwise a key that has expired on the source would return.
  if (state.now_ms < step.source_time_ms) {
    return Status(StatusCode::STALLED, "its clock has not reached the time of the release");
  }
  Ownership next = own.record;
  next.slots = next.slots | next.moving;
  next.stage = MoveStage::kIdle;
  Batch batch;
  batch.version_floor = step.version_floor;
  batch.erase(shard_keys::kCursor).change(own, next).erase(shard_keys::kHandover);
  KVHOST_TRY(group.commit(batch).status());
  return ImportState();
}

}  // namespace

Result<ImportState> run_import_step(const Group& group, std::string_view op, ImportStep step) {
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group.ownership());
  const Ownership& record = own.record;
  if (record.first_group != step.first_group || record.shard != step.move.to) {
    return Status(StatusCode::CONFLICT,
                  "its address now leads to a group that has not joined this "
                  "cluster as " +
                      step.move.to);
  }
  KVHOST_TRY_ASSIGN(const auto standing, group.load<Standing>(kStandingKey, ReadLevel::kLocal));
  if (record.is_suspended || step.move.epoch <= standing.record.closed_epoch) {
    return Status(StatusCode::CONFLICT,
                  "it is suspended, or a restore has ended the move; see `kvctl shard status`");
  }
  if (op == "import" && record.epoch < step.move.epoch) return begin_import(group, own, step);
  const bool is_this_move = record.epoch == step.move.epoch;
  if (op == "activate" && is_this_move && (step.move.slots - record.slots).empty()) {
    return ImportState();
  }
  if (!is_this_move || !is_importing(record)) {
    return Status(StatusCode::CONFLICT,
                  "it is not importing move " + std::to_string(step.move.epoch));
  }
  bool is_sealed = record.stage == MoveStage::kSealed;
  if (op == "activate") return activate(group, own, step);
  if (op == "import") {
    KVHOST_TRY_ASSIGN(const auto cursor, group.load<ImportCursor>(shard_keys::kCursor));
    return state_of(group, cursor, is_sealed);
  }

  Batch batch;
  batch.require(shard_keys::kOwnership, own.version).require(shard_keys::kCursor, step.token);
  if (op == "copy") {
    if (!step.rows.empty()) KVHOST_TRY(check_headroom(group));
    KVHOST_TRY(update_pending(group, record.moving, step.pending_ranges, batch));
    std::ranges::move(step.rows, std::back_inserter(batch.rows));
  } else {
    // A restart also lifts the seal, because copying everything again takes long.
    is_sealed = op == "seal";
    Ownership next = record;
    next.stage = is_sealed ? MoveStage::kSealed : MoveStage::kImporting;
    assert_transition(record, next);
    batch.put(shard_keys::kOwnership, next);
    if (!is_sealed) copy_everything(batch, true);
  }
  return commit_step(group, batch, step, is_sealed);
}

}  // namespace kvhost::sharding

#include "replica/seal.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"

namespace kvhost::host {
namespace {

constexpr char kSealBatchVersion = 6;
constexpr uint8_t kSealRecordFormat = 1;
constexpr std::string_view kSealKey = "seal";
constexpr std::string_view kCompletedKey = "completed";

bool is_seal_entry(const engine::OrderedBatch& batch) {
  return batch.bytes.starts_with(kSealBatchVersion);
}

engine::WriteBatch put_seal_record(std::string_view key, uint64_t change, uint64_t number) {
  std::string record;
  ByteWriter out(record);
  out.u8(kSealRecordFormat);
  out.u64(change);
  out.u64(number);
  engine::WriteBatch batch;
  batch.put(kSealSpace, key, record);
  return batch;
}

// Advances `state`, and returns the batch that stores it. A commit and an abort both require the
// undecided seal, so the first of them wins.
Result<engine::WriteBatch> resolve_seal_entry(std::string_view entry, SealState& state) {
  ByteReader in(entry.substr(1));
  const auto step = static_cast<SealStep>(in.u8("step"));
  const uint64_t change = in.u64("change");
  const uint64_t version = in.u64("version");
  if (step < SealStep::kSeal || step > SealStep::kBegin) in.refuse("step", "is unknown");
  if (change == 0) in.refuse("change", "is 0");
  KVHOST_TRY(in.finish("a seal entry"));
  if (step == SealStep::kBegin && state.change == 0) {
    if (state.last_completed == change) return engine::WriteBatch();
    return Status(StatusCode::CORRUPTION,
                  "this node lacks the data from before the change of the strategy, which is in no "
                  "log; the strategy must send it a checkpoint");
  }
  if (step == SealStep::kSeal || step == SealStep::kBegin) {
    if (state.change != 0) {
      return Status(StatusCode::CONFLICT, "another change of the strategy is in progress");
    }
    state.change = change;
    return put_seal_record(kSealKey, change, 0);
  }
  if (state.change != change || state.version != version || state.is_committed) {
    return Status(StatusCode::CONFLICT, "the change was already aborted or committed");
  }
  state.is_committed = step == SealStep::kCommit;
  if (state.is_committed) return put_seal_record(kSealKey, change, 1);
  state.change = 0;
  engine::WriteBatch batch;
  batch.erase(kSealSpace, kSealKey);
  return batch;
}

}  // namespace

std::string seal_entry(SealStep step, uint64_t change, uint64_t seal_version) {
  std::string entry(1, kSealBatchVersion);
  ByteWriter out(entry);
  out.u8(static_cast<uint8_t>(step));
  out.u64(change);
  out.u64(seal_version);
  return entry;
}

Result<SealState> SealState::read(engine::Engine& engine) {
  SealState state;
  KVHOST_TRY_ASSIGN(const auto rows, engine.iterator({}, {kSealSpace, {}, {}}));
  for (rows->seek_to_first(); rows->valid(); rows->next()) {
    ByteReader in(rows->value());
    const uint8_t format = in.u8("format");
    const uint64_t id = in.u64("change");
    const uint64_t number = in.u64("number");
    if (format != kSealRecordFormat || !in.ok()) {
      return Status(StatusCode::FORMAT_UNSUPPORTED,
                    "the record of a strategy change has an unknown format; upgrade this node");
    }
    if (rows->key() == kCompletedKey) {
      state.last_completed = id;
      state.completed_changes = number;
    } else if (rows->key() == kSealKey && rows->version() == engine.last_sequence()) {
      // Nothing is written after a seal. If the versions have advanced nevertheless, the state was
      // restored or recovered, and has left the cluster that sealed it.
      state.change = id;
      state.version = rows->version();
      state.is_committed = number != 0;
    }
  }
  KVHOST_TRY(rows->status());
  return state;
}

std::vector<engine::WriteBatch> SealState::completion(uint64_t id) const {
  std::vector<engine::WriteBatch> batches;
  if (change == id && !is_committed) batches.push_back(put_seal_record(kSealKey, id, 1));
  batches.push_back(put_seal_record(kCompletedKey, id, completed_changes + 1));
  batches.back().erase(kSealSpace, kSealKey);
  return batches;
}

Seal::Results Seal::apply(engine::ReplicationPosition first,
                          std::span<const engine::OrderedBatch> batches) {
  if (!is_known_) KVHOST_TRY(reload());
  if (!is_sealed_ && std::ranges::none_of(batches, is_seal_entry)) {
    return engine_.apply(first, batches);
  }
  std::vector<engine::WriteResult> results;
  for (const engine::OrderedBatch& batch : batches) {
    KVHOST_TRY_ASSIGN(results.emplace_back(), apply_one(first, batch));
    ++first.index;
  }
  return results;
}

Result<engine::WriteResult> Seal::apply_one(const engine::ReplicationPosition& position,
                                            engine::OrderedBatch batch) {
  SealState next = state();
  // Members leave the sealed log at different indexes, but must end with the same log time.
  if (next.change != 0) batch.now_ms = 0;
  Result<engine::WriteBatch> step = engine::WriteBatch();
  Status refused = refusal();
  if (is_seal_entry(batch)) {
    step = resolve_seal_entry(batch.bytes, next);
    refused = step.status();
    if (refused.code() == StatusCode::CORRUPTION) return refused;
    if (step) batch.bytes = step->bytes();
  }
  if (!refused) batch.bytes = {};
  KVHOST_TRY_ASSIGN(auto results, engine_.apply(position, std::span(&batch, 1)));
  engine::WriteResult& result = results.front();
  if (!refused) {
    result.outcome = refused;
  } else if (result.outcome) {
    next.version = next.change == 0 ? 0 : result.version;
    publish(next);
  }
  KVHOST_INVARIANT(!is_sealed_ || state().version == engine_.last_sequence(),
                   "a sealed state has executed a write");
  return std::move(result);
}

Status Seal::reload() {
  is_known_ = false;
  KVHOST_TRY_ASSIGN(const SealState stored, SealState::read(engine_));
  publish(stored);
  is_known_ = true;
  return {};
}

void Seal::publish(const SealState& state) {
  const std::lock_guard lock(mutex_);
  state_ = state;
  is_sealed_ = state.change != 0;
}

SealState Seal::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

Status Seal::refusal() const {
  if (!is_sealed_) return {};
  return {StatusCode::DRAINING,
          "the cluster is changing its replication strategy; if this lasts, repeat `kvctl cluster "
          "change-strategy` with the endpoints of all members"};
}

}  // namespace kvhost::host

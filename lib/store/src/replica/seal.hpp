// The seal with which a cluster ends its log before it changes its replication strategy. A sealed
// state executes no write, so all members that have the seal have identical states.
//
// Threads:   apply() and reload() by the one caller that applies; everything else on any thread.
// Lifetime:  borrows the engine.
// Errors:    those of the engine. A sealed state refuses with DRAINING, which means "not executed".
// Format:    docs/formats/strategy-change.md
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/engine/engine.hpp"

namespace kvhost::host {

inline constexpr uint32_t kSealSpace = 0xFFFFFFF4U;
// From this feature level on, all members understand seal entries.
inline constexpr uint64_t kSealLevel = 6;

enum class SealStep : uint8_t { kSeal = 1, kCommit = 2, kAbort = 3, kBegin = 4 };

// The log entry for one step of a change. `seal_version` is 0 for the seal itself.
std::string seal_entry(SealStep step, uint64_t change, uint64_t seal_version);

struct SealState {
  uint64_t change = 0;   // the id of the change that has sealed the state, or 0
  uint64_t version = 0;  // of the seal, or of its commit
  bool is_committed = false;
  uint64_t completed_changes = 0;
  uint64_t last_completed = 0;  // an id

  static Result<SealState> read(engine::Engine& engine);
  // The batches that commit the seal if necessary, remove it, and record `id` as completed.
  std::vector<engine::WriteBatch> completion(uint64_t id) const;
};

class Seal {
 public:
  using Results = Result<std::vector<engine::WriteResult>>;

  explicit Seal(engine::Engine& engine) : engine_(engine) { static_cast<void>(reload()); }

  // Like Engine::apply(), but it knows seal entries. While the state is sealed,
  // it executes only seal entries.
  Results apply(engine::ReplicationPosition first, std::span<const engine::OrderedBatch> batches);
  // Call it after the state was replaced. After a failure, apply() tries again.
  Status reload();

  SealState state() const;
  // OK unless the state is sealed.
  Status refusal() const;

 private:
  Result<engine::WriteResult> apply_one(const engine::ReplicationPosition& position,
                                        engine::OrderedBatch batch);
  void publish(const SealState& state);

  engine::Engine& engine_;
  std::atomic<bool> is_known_{false};
  std::atomic<bool> is_sealed_{false};
  mutable std::mutex mutex_;
  SealState state_;
};

}  // namespace kvhost::host

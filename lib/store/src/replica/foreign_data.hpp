// Keeps a checkpoint from replacing data that its cluster never had, whatever the strategy does.
// Such data may be the only copy.
//
// Threads:   any.
// Lifetime:  borrows the engine.
// Errors:    CONFLICT, which names the way out, and those of the engine's iterators.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <utility>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/identity.hpp"

namespace kvhost::host {

class ForeignDataGuard {
 public:
  // The engine may be null if no checkpoint is ever offered.
  ForeignDataGuard(engine::Engine* engine, std::string data_dir)
      : engine_(engine), data_dir_(std::move(data_dir)) {}

  // Call it before the files are transferred.
  Status admit_offer(const engine::ReplicationPosition& offered);
  // Call it before the received state becomes the active one.
  Status admit_state(const engine::ReplicationPosition& offered,
                     const engine::DatabaseIdentity& received);
  // Returns the last refusal until the node applies a further batch, and otherwise OK.
  Status refusal() const;

 private:
  Status refuse_unless_empty(uint64_t cluster);

  engine::Engine* const engine_;
  const std::string data_dir_;
  mutable std::mutex mutex_;
  Status refusal_;
  uint64_t refused_cluster_ = 0;
  uint64_t refused_at_index_ = 0;
};

}  // namespace kvhost::host

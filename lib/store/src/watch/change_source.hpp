// Reads a node's changes from memory, and from the history's files when memory has dropped them.
//
// Threads:   any.
// Lifetime:  borrows the history and the engine.
// Errors:    COMPACTED. A reader can then start again after page.version.
#pragma once

#include <cstdint>

#include "kvhost/engine/change_history.hpp"
#include "kvhost/engine/engine.hpp"

namespace kvhost::host {

class ChangeSource {
 public:
  ChangeSource(engine::ChangeHistory& memory, engine::Engine& engine)
      : memory_(&memory), engine_(&engine), has_files_(engine.history_statistics().is_enabled) {}

  engine::ChangeHistory& memory() const { return *memory_; }
  engine::Engine& engine() const { return *engine_; }
  bool has_files() const { return has_files_; }

  // Like ChangeHistory::read(). Without `may_block`, it reads only from memory.
  Status read(uint64_t version, engine::ChangeHistory::Page& page, bool may_block) const;

 private:
  engine::ChangeHistory* memory_;
  engine::Engine* engine_;
  bool has_files_;
};

// The version from which a reader can continue after `failure`, or 0 if the error names none.
uint64_t floor_version_of(const Status& failure);

}  // namespace kvhost::host

// Computes a StateDigest in steps, so that the caller can limit its rate or give up.
//
// Threads:   one at a time.
// Lifetime:  it pins tables and memtables like an iterator. Destroy it before the engine is closed.
// Errors:    those of the engine's iterators.
#pragma once

#include <deque>
#include <memory>
#include <utility>

#include "kvhost/engine/state_digest.hpp"

namespace kvhost::engine {

class DigestScan {
 public:
  // Pins the state without reading it. The arguments are those of digest_state().
  static Result<DigestScan> open(Engine& engine, const Snapshot& snapshot,
                                 std::span<const uint32_t> spaces, const std::string& start,
                                 const std::optional<std::string>& end, uint64_t now_ms);

  // Reads about `bytes` of records, and returns whether the digest is complete.
  Result<bool> advance(uint64_t bytes);
  const StateDigest& digest() const { return digest_; }

 private:
  std::deque<std::pair<uint32_t, std::unique_ptr<Iterator>>> spaces_;
  bool is_positioned_ = false;  // the iterator of the first space
  StateDigest digest_;
};

}  // namespace kvhost::engine

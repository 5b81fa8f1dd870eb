// Tracks the log entries that the receivers of checkpoints will need, beyond `retain_log_max`.
//
// The entries above a checkpoint are kept during its transfer, and afterwards for as long as the
// follower keeps reducing its lag. Otherwise a busy leader would send checkpoints for ever.
//
// Threads:   one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>

#include "protocol/position.hpp"

namespace kvhost::leader_follower {

class Retention {
 public:
  // A checkpoint at `index` or later is being created. A transfer in flight keeps its own index.
  void begin(NodeKey peer, uint64_t index) {
    const auto found = claims_.find(peer);
    if (found == claims_.end() || found->second.expires != kNever) transfer(peer, index);
  }
  void transfer(NodeKey peer, uint64_t index) { claims_[peer] = Claim{.index = index}; }
  void end(NodeKey peer, bool is_installed, Nanos now) {
    const auto found = claims_.find(peer);
    if (found == claims_.end() || found->second.expires != kNever) return;
    found->second.expires = is_installed ? now + kPatience : now;
  }
  // The follower's log matches up to `match`, which is `lag` entries behind the leader's.
  void progress(NodeKey peer, uint64_t match, uint64_t lag, Nanos now) {
    const auto found = claims_.find(peer);
    if (found == claims_.end() || match < found->second.index) return;
    Claim& claim = found->second;
    claim.index = match;
    if (lag >= claim.smallest_lag) return;
    claim.smallest_lag = lag;
    claim.expires = now + kPatience;
  }
  bool has(NodeKey peer) const { return claims_.contains(peer); }
  void release(NodeKey peer) { claims_.erase(peer); }
  // The highest index up to which the log may be cut. Drops the claims that have expired.
  uint64_t limit(Nanos now) {
    std::erase_if(claims_, [&](const auto& claim) { return claim.second.expires <= now; });
    uint64_t lowest = kNever;
    for (const auto& [peer, claim] : claims_) lowest = std::min(lowest, claim.index);
    return lowest;
  }

 private:
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();
  static constexpr Nanos kPatience = 30 * kSecond;
  struct Claim {
    uint64_t index = 0;
    Nanos expires = kNever;
    uint64_t smallest_lag = kNever;
  };
  std::map<NodeKey, Claim> claims_;
};

}  // namespace kvhost::leader_follower

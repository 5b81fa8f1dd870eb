// The state machine of one of three nodes, and what it shows about the duties of a member.
//
// Threads:   one, besides the strategy's. A process has one of these at a time.
// Lifetime:  outlives the strategy.
// Errors:    texts for the author, which are empty if nothing is wrong.
#pragma once

#include <atomic>
#include <istream>
#include <optional>
#include <string>

#include "kvhost/testing/under_test.hpp"

namespace kvhost::conformance {

class ObservedMember {
 public:
  ObservedMember(std::string id, bool has_base);

  Status attach(testing::ReplicationUnderTest& strategy);
  // Makes `round` part of this node's report, and expects it in those of the peers.
  std::string neglected_duty(const testing::ReplicationUnderTest& strategy,
                             const std::string& round);
  // What all members must agree on.
  std::string cluster_text(const testing::ReplicationUnderTest& strategy) const;
  std::string base_fault() const;
  // Executes a request of NodeProcess about healing, and returns none for any other.
  std::optional<std::string> healing_answer(const std::string& what, const std::string& peer,
                                            std::istream& rest);

  testing::FakeStateMachine machine;

 private:
  static inline ObservedMember* current_ = nullptr;
  const std::string id_;
  kvh_state_machine table_ = *machine.table();
  std::atomic<bool> has_applied_base_{false};
};

}  // namespace kvhost::conformance

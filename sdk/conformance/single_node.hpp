// A replication strategy as one node, in the process of the check.
//
// Threads:   one, except that any thread may propose.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "host_pump.hpp"
#include "kvhost/testing/under_test.hpp"
#include "process_facts.hpp"
#include "subject.hpp"

namespace kvhost::conformance {

// A node with its journal and its state; the strategy on it may be started again.
struct SingleNode {
  testing::FakeHost host;
  HostPump pump{host};
  std::unique_ptr<testing::FakeStateMachine> machine =
      std::make_unique<testing::FakeStateMachine>();
  std::unique_ptr<testing::ReplicationUnderTest> strategy;

  // Attached, and ready to take proposals; null and a failure told otherwise.
  bool start(const Subject& subject, Report& report) {
    const kvh_component* const descriptor = load_subject(subject, report);
    if (descriptor == nullptr) return false;
    auto component = create_subject(subject, *descriptor, host, report);
    if (!component) return false;
    strategy = std::make_unique<testing::ReplicationUnderTest>(std::move(*component));
    const Status attached = strategy->attach(*machine);
    if (!attached.is_ok()) report.fail("attach failed: " + attached.to_string());
    return attached.is_ok();
  }
  uint64_t traits() const {
    return strategy->component().table<kvh_replication>()->traits(strategy->component().self());
  }
  // Proposes until the node accepts: a leader may have to be found first.
  std::shared_ptr<testing::Proposal> propose(const std::vector<std::string>& batches) {
    std::shared_ptr<testing::Proposal> proposal;
    for (int i = 0; i < 400; ++i) {
      proposal = strategy->propose(batches);
      if (!proposal->wait(std::chrono::seconds(30)) || !proposal->status().info().retryable) break;
      pause_ms(50);
    }
    return proposal;
  }
};

// Only these promise that a proposal had no effect.
inline bool promises_no_effect(const Status& status) {
  const int http = status.info().http_status;
  return (http >= 400 && http < 500) || http == 503 || http == 507;
}

// Waits until `find_flaw` returns an empty text, and otherwise reports its last text.
template <typename FindFlaw>
bool expect_soon(FindFlaw find_flaw, Report& report) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  std::string flaw = find_flaw();
  for (; !flaw.empty() && std::chrono::steady_clock::now() < end; flaw = find_flaw()) pause_ms(100);
  return report.expect(flaw.empty(), flaw);
}

}  // namespace kvhost::conformance

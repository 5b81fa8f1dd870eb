// What a replica shows to, and asks of, the part of the node that watches for bad disks.
//
// Threads:   any, unless a method says otherwise. No method waits for the disk.
// Lifetime:  it outlives the strategy.
#pragma once

#include <boost/json/fwd.hpp>
#include <cstdint>
#include <string_view>

#include "kvhost/engine/digest_scan.hpp"

namespace kvhost::host {

// From this level on, members refuse rolled-back peers, replace themselves and compare their data.
inline constexpr uint64_t kHealingLevel = 7;

// The batch at which every member computes a digest. It writes nothing and takes no version.
std::string_view comparison_entry();

class ReplicaMonitor {
 public:
  virtual ~ReplicaMonitor() = default;

  // The field "disk" of this node's member report.
  virtual boost::json::value report() const = 0;
  // `report` is that field of a peer's report, or null. An error closes the link to the peer.
  virtual Status take_report(std::string_view id, const boost::json::value* report,
                             bool is_member) = 0;

  // As kvh_state_facts.conditions and kvh_state_machine.log_lost.
  virtual uint64_t conditions() const = 0;
  virtual bool log_lost(std::string_view cause) = 0;

  // The applying thread calls these two, after a comparison entry and after an install.
  virtual void compare(uint64_t index, uint64_t now_ms, Result<engine::DigestScan> scan) = 0;
  virtual void installed() = 0;

  // Whether the node's data cannot be trusted, so that it must serve no reads.
  virtual bool is_withdrawn() const = 0;
  // Whether a leader may present itself as one.
  virtual bool may_lead() const = 0;
};

}  // namespace kvhost::host

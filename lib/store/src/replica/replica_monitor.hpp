// What a replica shows to, and asks of, the part of the node that watches for bad disks.
//
// Threads:   any, unless a method says otherwise. No method waits for the disk.
// Lifetime:  it outlives the strategy.
#pragma once

#include <boost/json/fwd.hpp>
#include <cstdint>
#include <string>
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
  struct Sender {
    bool is_member = false;
    bool has_answered = false;  // as in kvh_state_machine.peer_answer
  };
  // `report` is that field of a peer's report, or null. An error closes the link to the peer.
  virtual Status take_report(std::string_view id, const boost::json::value* report,
                             Sender sender) = 0;

  // As kvh_state_facts.conditions, and the slots of kvh_state_machine with these names.
  virtual uint64_t conditions() const = 0;
  virtual bool log_lost(std::string_view cause) = 0;
  virtual void log_opened(uint64_t last_index) = 0;
  virtual bool may_rebuild_from(std::string_view id) const = 0;
  // Whether a checkpoint at `index` may be installed, of which `bytes` have yet to be stored.
  virtual Status admit_install(uint64_t index, uint64_t bytes) = 0;
  // An operator's command to remove this member begins or ends.
  virtual void note_removal(const std::string& id) = 0;

  // The applying thread calls these two, after a comparison entry and after an install.
  virtual void compare(uint64_t index, uint64_t now_ms, Result<engine::DigestScan> scan) = 0;
  virtual void installed() = 0;

  // Whether the node's data cannot be trusted, so that it must serve no reads.
  virtual bool is_withdrawn() const = 0;
  // Whether a leader may present itself as one.
  virtual bool may_lead() const = 0;
};

}  // namespace kvhost::host

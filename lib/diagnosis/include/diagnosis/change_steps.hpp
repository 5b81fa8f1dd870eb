// The arguments and answers of the commands "change-strategy" and "replacement", which kvctl and
// the node share.
//
// Threads:   values.
// Format:    docs/formats/strategy-change.md
#pragma once

#include <array>
#include <string_view>

#include "diagnosis/json_struct.hpp"

namespace kvhost::support {

enum class ChangeStep : uint8_t { kStatus, kPrepare, kSeal, kConfirm, kCommit, kAbort, kLeave };
inline constexpr std::array<const char*, 7> kChangeStepNames = {
    "status", "prepare", "seal", "confirm", "commit", "abort", "leave"};

inline const char* name_of(ChangeStep step) {
  return kChangeStepNames.at(static_cast<uint8_t>(step));
}

// The reason of an error from kPrepare if the member's file names the strategy that it runs.
inline constexpr std::string_view kStrategyIsUnchanged = "strategy-unchanged";

// When the cluster finished a change or a replacement, by the clock of the node that answers.
struct FinishTime {
  uint64_t unix_ms = 0;
  uint64_t age_ms = 0;

  static FinishTime at(uint64_t then_ms, uint64_t now_ms) {
    return {then_ms, now_ms > then_ms ? now_ms - then_ms : then_ms - now_ms};
  }
  // A command that comes later is a new request rather than a repetition.
  bool is_recent() const { return age_ms <= uint64_t{15} * 60 * 1000; }
};
BOOST_DESCRIBE_STRUCT(FinishTime, (), (unix_ms, age_ms))

// The last replacement that `kvctl cluster replace` has begun. The ids are empty if there is none.
struct LastReplacement {
  std::string old_id;
  std::string new_id;
  std::optional<FinishTime> finished{};
};
BOOST_DESCRIBE_STRUCT(LastReplacement, (), (old_id, new_id, finished))

struct ChangeRequest {
  std::string step{};
  std::optional<uint64_t> id{};
  std::optional<std::string> leader{};  // for kPrepare
  std::optional<std::string> keep{};    // for kPrepare
  std::optional<uint64_t> version{};    // of the seal, for kConfirm and kAbort
};
BOOST_DESCRIBE_STRUCT(ChangeRequest, (), (step, id, leader, keep, version))

// The answer to kStatus, kConfirm and kLeave.
struct ChangeStatus {
  std::string node;
  std::string strategy;
  std::vector<std::string> members;  // sorted
  bool leads = false;
  uint64_t sealed = 0;  // the id of the change that has sealed the state, or 0
  bool committed = false;
  bool retires = false;
  uint64_t completed = 0;  // the id of the last change that has converted the data, or 0
  bool forming = false;    // the new strategy has not applied a write yet
  std::optional<FinishTime> finished{};  // of the change `completed`
};
BOOST_DESCRIBE_STRUCT(ChangeStatus, (),
                      (node, strategy, members, leads, sealed, committed, retires, completed,
                       forming, finished))

// The options that must be equal on all members.
struct SharedOptions {
  std::string plugin;
  std::string cluster_id;
  bool tls = false;
  int64_t write_quorum = 0;
  int64_t read_quorum = 0;
};
BOOST_DESCRIBE_STRUCT(SharedOptions, (), (plugin, cluster_id, tls, write_quorum, read_quorum))

// Stands for all loopback addresses in `own_hosts`.
inline constexpr const char* kAnyLoopbackHost = "loopback";

// The answer to kPrepare, which describes the member's new [replication] section.
struct PreparedSection {
  SharedOptions shared;
  std::string address;
  ByName<std::string> peers;            // their addresses
  std::optional<std::string> tls_cert;  // PEM
  std::optional<std::string> tls_ca;    // PEM
  // The IP addresses of those peers that the new section lists at another host than the running
  // one, and the IP addresses at which this member will accept connections. 0.4.0 sends neither.
  ByName<std::vector<std::string>> moved_peers;
  std::vector<std::string> own_hosts;
};
BOOST_DESCRIBE_STRUCT(PreparedSection, (),
                      (shared, address, peers, tls_cert, tls_ca, moved_peers, own_hosts))

// The answer to kSeal, kCommit and kAbort.
struct OrderedStep {
  uint64_t version = 0;
};
BOOST_DESCRIBE_STRUCT(OrderedStep, (), (version))

}  // namespace kvhost::support

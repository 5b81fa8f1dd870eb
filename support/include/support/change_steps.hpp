// The arguments and answers of the command "change-strategy", which kvctl and the node share.
//
// Threads:   values.
// Format:    docs/formats/strategy-change.md
#pragma once

#include <array>
#include <string_view>

#include "support/json_struct.hpp"

namespace kvhost::support {

enum class ChangeStep : uint8_t { kStatus, kPrepare, kSeal, kConfirm, kCommit, kAbort, kLeave };
inline constexpr std::array<const char*, 7> kChangeStepNames = {
    "status", "prepare", "seal", "confirm", "commit", "abort", "leave"};

inline const char* name_of(ChangeStep step) {
  return kChangeStepNames.at(static_cast<uint8_t>(step));
}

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
};
BOOST_DESCRIBE_STRUCT(ChangeStatus, (),
                      (node, strategy, members, leads, sealed, committed, retires, completed,
                       forming))

// The options that must be equal on all members.
struct SharedOptions {
  std::string plugin;
  std::string cluster_id;
  bool tls = false;
  int64_t write_quorum = 0;
  int64_t read_quorum = 0;
};
BOOST_DESCRIBE_STRUCT(SharedOptions, (), (plugin, cluster_id, tls, write_quorum, read_quorum))

// The answer to kPrepare, which describes the member's new [replication] section.
struct PreparedSection {
  SharedOptions shared;
  std::string address;
  ByName<std::string> peers;            // their addresses
  std::optional<std::string> tls_cert;  // PEM
  std::optional<std::string> tls_ca;    // PEM
};
BOOST_DESCRIBE_STRUCT(PreparedSection, (), (shared, address, peers, tls_cert, tls_ca))

// The answer to kSeal, kCommit and kAbort.
struct OrderedStep {
  uint64_t version = 0;
};
BOOST_DESCRIBE_STRUCT(OrderedStep, (), (version))

}  // namespace kvhost::support

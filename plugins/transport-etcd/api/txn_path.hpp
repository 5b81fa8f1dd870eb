// The path through a transaction's branches that some outcomes of its comparisons select.
//
// Threads:   values. They point into the request and the response.
#pragma once

#include <unordered_map>
#include <vector>

#include "api/keys.hpp"

namespace kvhost::etcd {

// What is known about the comparisons in one state. The others are assumed to hold.
using Outcomes = std::unordered_map<const pb::Compare*, bool>;

struct TxnPath {
  struct Condition {
    bool operator==(const Condition&) const = default;

    const pb::Compare* compare;
    bool holds;
  };
  struct Step {
    // Whether its response needs the state before the transaction.
    bool reads_preceding() const;

    const pb::RequestOp* request;
    pb::ResponseOp* response;
  };

  // Also fills `response` with the path's `succeeded` flags and an empty response for each step.
  static TxnPath select(const pb::TxnRequest& txn, const Outcomes& known,
                        pb::TxnResponse& response);

  std::vector<Condition> conditions;  // a state that meets them all selects this path
  std::vector<Step> steps;            // the operations, without the nested transactions
  bool is_certain = true;             // all conditions are among the known outcomes
  bool has_writes = false;
  bool reads_preceding = false;
};

// Whether the comparison holds for one key, which may be absent.
bool holds_for(const pb::Compare& compare, const EntryView& entry);
Comparison to_comparison(const TxnPath::Condition& condition);

}  // namespace kvhost::etcd

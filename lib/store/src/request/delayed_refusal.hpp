// A refusal that waits in the table of pending calls until its deadline. A cancellation or a stop
// delivers it sooner.
//
// Threads:   as PendingCall.
// Lifetime:  the table holds the only reference.
#pragma once

#include <utility>

#include "request/pending_call.hpp"

namespace kvhost::host {

class DelayedRefusal final : public PendingCall {
 public:
  DelayedRefusal(PendingTable& table, const PendingFacts& facts, Status refusal)
      : PendingCall(table, facts), refusal_(std::move(refusal)) {}
  Status abandoned(Abandon /*why*/) const override { return refusal_; }

 private:
  const Status refusal_;
};

}  // namespace kvhost::host

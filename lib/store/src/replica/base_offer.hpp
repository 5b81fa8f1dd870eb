// The common base that the host offers to a strategy which takes over from another one. The offer
// ends before the state first differs from the base.
//
// Threads:   set() before the strategy is attached; end() by the one caller that applies.
// Lifetime:  the facts borrow from this object.
// Errors:    end() fails if the end cannot be made durable, and the state must not change then.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/abi/replication.h"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/result.hpp"

namespace kvhost::host {

class BaseOffer {
 public:
  // `forget` durably deletes what would make the next start offer the base again.
  void set(uint64_t incarnation, std::string leader, std::vector<std::string> members,
           std::function<Status()> forget) {
    leader_ = std::move(leader);
    members_ = std::move(members);
    for (const std::string& id : members_) member_views_.push_back(detail::to_bytes(id));
    forget_ = std::move(forget);
    incarnation_ = incarnation;
  }

  bool is_open() const { return incarnation_ != 0; }

  void fill(kvh_state_facts* facts) const {
    if (!KVH_COVERS(facts, kvh_state_facts, base_member_count)) return;
    facts->base_incarnation = incarnation_;
    facts->base_leader = detail::to_bytes(leader_);
    facts->base_members = member_views_.data();
    facts->base_member_count = member_views_.size();
  }

  Status end() {
    if (is_open()) KVHOST_TRY(forget_());
    incarnation_ = 0;
    return {};
  }

 private:
  std::atomic<uint64_t> incarnation_{0};
  std::string leader_;
  std::vector<std::string> members_;
  std::vector<kvh_bytes> member_views_;
  std::function<Status()> forget_;
};

}  // namespace kvhost::host

// The parts of the service on one node, without their threads. It also dispatches the messages of
// other shards and the administrator's commands to them.
//
// Threads:   report(), look_out(), move() and copy_users() each on one thread, and the rest on
//            any that may block.
// Errors:    those of the parts. NOT_LEADER makes the caller try another node of the group.
// Lifetime:  it borrows the objects that its constructor takes by reference.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lookout.hpp"
#include "membership.hpp"
#include "mover.hpp"
#include "replacer.hpp"
#include "users_copy.hpp"

namespace kvhost::sharding {

class Coordinator {
 public:
  // `moving` is the worker that calls move().
  Coordinator(const Context& context, const Settings& settings, const Group& group, Worker& moving,
              bool is_starting);

  Status check_configuration() const { return membership_.check_configuration(); }
  void set_leader(bool is_leader);

  Status report() { return membership_.step(); }
  Status look_out() { return lookout_.step(); }
  Status move() { return mover_.step(); }
  Status copy_users();

  // `body` and the reply are encoded records.
  Result<std::string> answer(std::string_view op, std::string_view body);
  Result<ShardMap> execute(const Order& order) const;
  Result<ReplacementPlan> replace(Replacement order) const;
  Status take_users() const;

  std::pair<uint64_t, uint64_t> progress() const { return mover_.progress(); }
  // Only the first shard's leader has any.
  std::vector<Advice> advice() const { return admission_.advice(); }

 private:
  Status check_is_leader() const;
  Status check_is_first() const;
  Result<Attendance> describe(ReadLevel level) const;
  Result<MapUpdate> take_report(const Report& report);
  Result<Verdict> take_attendance(const Attendance& group);
  Result<std::string> hand_out_users(const std::string& fingerprint);
  Status gather_users();

  const Settings& settings_;
  const Group& group_;
  Role role_;
  Inbox inbox_{group_};
  const Directory directory_{settings_, group_};
  UsersCopy users_{settings_, group_};
  const Replacer replacer_{settings_, group_, directory_, inbox_, users_};
  Admission admission_;
  Membership membership_;
  Lookout lookout_;
  Mover mover_;
};

}  // namespace kvhost::sharding

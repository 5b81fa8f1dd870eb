// Keeps a shard's stored users equal to those of the first shard. The leader of every other shard
// asks for them regularly, so a new or restored shard gets them too.
//
// Threads:   step() on one thread, and answer() on any that may block.
// Lifetime:  borrows its arguments.
// Errors:    those of the store and the link. A node or a first shard without stored users is not
//            an error.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "group.hpp"
#include "link.hpp"

namespace kvhost::sharding {

class UsersCopy {
 public:
  static constexpr std::string_view kOp = "users";

  UsersCopy(const Settings& settings, const Group& group) : group_(group), link_(settings) {}

  Status step(const std::vector<std::string>& first_shard);
  // On the first shard. The reply is the JSON object of the store's command.
  Result<std::string> answer(const std::string& fingerprint) const;

 private:
  const Group& group_;
  Link link_;
};

}  // namespace kvhost::sharding

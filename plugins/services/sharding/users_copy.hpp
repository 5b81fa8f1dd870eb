// Keeps the stored users of all shards equal. Only the first shard changes them, and each change
// raises their revision.
//
// 1. The first shard hands its users out only while it serves. Before it serves again after a
//    restore or a replacement, it takes the newest users that any shard has.
// 2. A shard that has joined a cluster takes users only from that cluster's first shard.
// 3. A first shard that has fallen behind without a restore learns that from the shards' requests.
// 4. A record replaces only one that it derives from. Revisions cannot show that, because a first
//    shard whose disk was rolled back uses them again, so each record travels with its lineage.
//    Records that have diverged both stay until the operator discards one.
// 5. The first shard adds a record to its lineage before it hands the record out.
//
// Threads:   follow() on one thread, and the rest on any that may block.
// Lifetime:  borrows its arguments.
// Errors:    those of the store and the link. A group without stored users is not an error.
//            STARTING means that the caller should try again.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "group.hpp"
#include "link.hpp"
#include "registry.hpp"

namespace kvhost::sharding {

// The records that a group's users derive from. It is kept beside the users, because the host drops
// unknown members of their record at each change.
struct UsersLineage {
  uint64_t first_revision = 0;  // lower ones were written by a release that keeps no lineage
  Names fingerprints;           // the oldest first

  template <typename Codec>
  void fields(Codec& codec) {
    codec(first_revision, fingerprints);
  }
};

class UsersCopy {
 public:
  // Both ask for the users unless they have a given fingerprint. The first asks the first shard.
  static constexpr std::string_view kOp = "users";
  static constexpr std::string_view kKeptOp = "kept-users";

  UsersCopy(const Settings& settings, const Group& group)
      : settings_(settings), group_(group), link_(settings) {}

  // On the other shards.
  Status check_has_none() const;
  Status follow(const Names& first_shard, const Ownership& own);
  // Succeeds once the first shard's users, or newer ones, are in force on this node.
  Status join(const Names& first_shard, const Ownership& own) const;
  // Takes the first shard's users even if this shard's have diverged from them.
  Status resolve(const Names& first_shard, const Ownership& own) const;
  Result<std::string> answer_kept(const std::string& fingerprint) const;

  // On the first shard. `own` must have been read before the call.
  Result<std::string> answer(const std::string& fingerprint, const Ownership& own);
  // Extends the lineage while no shard asks, because a backup may hold the current record.
  Status record_change() const;
  // Whether a shard with other users has asked since the last call.
  bool take_difference() { return has_difference_.exchange(false); }
  // Succeeds once the newest users of `groups` and this group are in force on this node.
  Status gather(const std::vector<Attendance>& groups) const;
  // For a group that takes over another cluster, whose revisions do not compare with its own.
  Status inherit(const std::vector<Attendance>& groups) const;

 private:
  enum class Purpose : uint8_t { kFollow, kJoin, kResolve };

  Status copy_from_first(Link& link, const Names& first_shard, const Ownership& own,
                         Purpose purpose) const;
  Status copy_newest(const std::vector<Attendance>& groups, bool ignores_own) const;
  Status check_in_force() const;

  const Settings& settings_;
  const Group& group_;
  Link link_;
  mutable std::mutex mutex_;  // a record and its lineage are two writes
  std::atomic<bool> has_difference_{false};
};

}  // namespace kvhost::sharding

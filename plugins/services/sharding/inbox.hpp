// The groups that have recently reported to this node of the first shard. It lives in memory, so a
// new leader has to listen for a while before it knows that a group is silent.
//
// Threads:   any.
// Lifetime:  it borrows the objects that its constructor takes by reference.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "group.hpp"
#include "registry.hpp"

namespace kvhost::sharding {

class Inbox {
 public:
  explicit Inbox(const Group& group) : group_(group) {}

  void restart() {
    const std::lock_guard lock(mutex_);
    entries_.clear();
    since_ = group_.now();
  }
  bool has_listened() const {
    const std::lock_guard lock(mutex_);
    return group_.now() - since_ >= kQuietTime;
  }

  // A report that was delayed does not displace a later one.
  void put(const Attendance& group) {
    const std::lock_guard lock(mutex_);
    const Clock::time_point now = group_.now();
    std::erase_if(entries_, [&](const auto& entry) { return has_expired(entry.second, now); });
    Entry& entry = entries_[group.shard() + "/" + group.incarnation];
    if (entry.group.version <= group.version) entry = {group, now};
  }
  std::vector<Attendance> recent() const {
    const std::lock_guard lock(mutex_);
    const Clock::time_point now = group_.now();
    std::vector<Attendance> groups;
    for (const auto& [key, entry] : entries_) {
      if (!has_expired(entry, now)) groups.push_back(entry.group);
    }
    return groups;
  }
  // A group that has joined a cluster of this name whose first shard is another one.
  std::optional<Attendance> foreigner(const std::string& cluster,
                                      const std::string& first_group) const {
    for (Attendance& group : recent()) {
      if (group.report.cluster == cluster && !group.is_empty() &&
          group.own().first_group != first_group) {
        return std::move(group);
      }
    }
    return std::nullopt;
  }

 private:
  struct Entry {
    Attendance group;
    Clock::time_point heard_at;
  };
  static bool has_expired(const Entry& entry, Clock::time_point now) {
    return now - entry.heard_at >= kQuietTime;
  }

  const Group& group_;
  mutable std::mutex mutex_;
  std::map<std::string, Entry> entries_;
  Clock::time_point since_ = group_.now();
};

}  // namespace kvhost::sharding

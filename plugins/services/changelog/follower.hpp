// Copies the change stream into a changelog's files.
//
// Threads:   run() on the service's thread; the other methods on any.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>

#include "change_files.hpp"
#include "kvhost/watch.hpp"

namespace kvhost::changelog {

class Follower {
 public:
  Follower(const Context& context, Store store, Settings settings);

  const Settings& settings() const { return settings_; }
  // Continues from the stored position until an error occurs or drain() has taken effect.
  Status run();
  // Makes run() write what the store has now, and return.
  void drain();
  bool is_draining() const { return is_draining_; }
  // Returns early when there are events, and after drain().
  void wait(std::chrono::milliseconds time);
  uint64_t position() const { return position_; }
  // After run() has failed with LOCKED: whether the holder records an earlier incarnation. Call it
  // on the service's thread.
  bool is_locked_by_original() const;

 private:
  Result<uint64_t> newest_version(Call call, uint64_t position);
  Status follow(ChangeFiles& files, Call call);
  Status write_listing(ChangeFiles& files, Call call);
  Result<uint64_t> list_prefix(const Call& call, const std::string& prefix, ChangeFiles* files);
  Status commit(ChangeFiles& files, uint64_t version);
  void encode(const EventView& event, std::string& out) const;
  void notify();

  const Store store_;
  const Settings settings_;
  const Log log_;
  const Series position_gauge_;
  const Series gaps_;
  std::optional<uint64_t> found_position_;
  std::atomic<uint64_t> position_{0};
  std::atomic<bool> is_draining_{false};
  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_notified_ = false;
};

}  // namespace kvhost::changelog

// The state of a client's watch: its position, and its subscription on the current connection.
//
// Threads:   the caller's. Replies arrive on the channel's thread, in a future.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "endpoints.hpp"
#include "kvhost/client/client.hpp"

namespace kvhost::client {

class Watch::Impl {
 public:
  Impl(Endpoints& endpoints, Range range, const WatchOptions& options)
      : endpoints_(endpoints),
        range_(std::move(range)),
        options_(options),
        version_(options.from.value_or(KVH_WATCH_NOW)) {}
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // Tries each endpoint once. The histories of the nodes differ, so it continues after COMPACTED.
  // `deadline` limits the wait for a connection.
  Status open(TimePoint deadline);
  Result<std::vector<Event>> next(TimePoint deadline);
  uint64_t version() const { return version_; }

 private:
  Status open_on(std::shared_ptr<Channel> channel);
  // Waits between attempts. Fails when waiting cannot help.
  Status reopen(TimePoint deadline);
  void request_events();
  // Moves the batches that `reply` completes to `events`.
  Status take_events(const Result<std::string>& reply, std::vector<Event>& events);
  void close();

  Endpoints& endpoints_;
  const Range range_;
  const WatchOptions options_;
  uint64_t version_;
  std::shared_ptr<Channel> channel_;  // null while no node serves the watch
  uint64_t handle_ = 0;
  std::future<Result<std::string>> reply_;
  std::vector<Event> partial_batch_;
  std::optional<TimePoint> failing_since_;
  std::size_t compacted_ends_ = 0;  // at version_
  TimePoint next_attempt_;
};

}  // namespace kvhost::client

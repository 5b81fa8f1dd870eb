// The node that a client talks to now, and where it goes when that one is lost.
//
// Threads:   any.
// Lifetime:  outlives every call.
// Errors:    CONNECTION_FAILED, or what the last node refused with, naming every endpoint tried.
#pragma once

#include <atomic>
#include <future>
#include <memory>
#include <mutex>
#include <vector>

#include "channel.hpp"
#include "kvhost/client/types.hpp"

namespace kvhost::client {

class Endpoints {
 public:
  explicit Endpoints(ClientOptions options) : options_(std::move(options)) {}
  ~Endpoints() { close(); }
  Endpoints(const Endpoints&) = delete;
  Endpoints& operator=(const Endpoints&) = delete;

  // Completes what is pending. Callbacks may still ask for a channel; they are refused.
  void close();

  const ClientOptions& options() const { return options_; }
  std::size_t count() const { return options_.endpoints.size(); }
  // The connection in use, or a new one to the first endpoint that answers. Connecting goes on in
  // the background after the deadline, so that calls with short timeouts get a connection too.
  Result<std::shared_ptr<Channel>> channel(TimePoint deadline = TimePoint::max());
  // The same for an asynchronous write. It also waits until those on a node that the client has
  // left have ended, so that it cannot overtake them.
  Result<std::shared_ptr<Channel>> channel_in_order(TimePoint deadline);
  // Not to this node again, if there is another: `channel` cannot serve what was asked.
  void leave(const std::shared_ptr<Channel>& channel);

 private:
  using Channels = std::vector<std::shared_ptr<Channel>>;

  // Sets current_. Only one runs at a time, on a thread of its own.
  Status connect_next();
  // Gives back those that have finished their work. To be destroyed without mutex_: that joins
  // their threads, whose callbacks may want it.
  [[nodiscard]] Channels retire();
  Status authenticate(Channel& channel) const;

  const ClientOptions options_;
  std::mutex mutex_;
  std::size_t next_ = 0;                   // connect_next() only
  std::shared_future<Status> connecting_;  // guarded by mutex_: the latest connect_next()
  std::shared_ptr<Channel> current_;  // guarded by mutex_
  Channels retired_;                  // guarded by mutex_: still finish their work
  std::vector<std::weak_ptr<Channel>> left_;  // guarded by mutex_: retired while still usable
  std::atomic<bool> has_left_{false};         // whether left_ has any
  bool is_closed_ = false;            // guarded by mutex_
};

}  // namespace kvhost::client

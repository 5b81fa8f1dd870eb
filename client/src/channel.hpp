// One connection to a node: requests go out in the order they come, replies are handed to whoever
// waits, on the channel's own thread. A synchronous caller who is alone reads its own reply, which
// saves a switch between threads.
//
// Threads:   any; callbacks run on the channel's thread, without a lock held.
// Lifetime:  by shared_ptr. The last owner must not be a callback, unless stop() has returned: the
//            destructor joins the thread.
// Errors:    a lost connection completes every pending request: CONNECTION_FAILED for reads and for
//            what was not sent, OUTCOME_UNKNOWN for writes that were. A deadline likewise:
//            DEADLINE_EXCEEDED or OUTCOME_UNKNOWN.
// Limits:    at most max_in_flight requests and 64 MiB of unsent bytes; submit() waits for room.
//            A request that is longer than the node takes is TOO_LARGE, and nothing of it is sent.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "kvhost/client/types.hpp"
#include "pending_requests.hpp"
#include "silence.hpp"
#include "socket.hpp"
#include "wire/handshake.hpp"
#include "wire/request.hpp"

namespace kvhost::client {

// Whether nothing was executed, and another node may be able to execute it.
bool is_served_elsewhere(StatusCode code);

class Channel {
 public:
  // Connects and shakes hands.
  static Result<std::shared_ptr<Channel>> open(const std::string& endpoint,
                                               const ClientOptions& options);
  Channel(Socket socket, std::string endpoint, tcp::ServerHello hello, std::string rest,
          const ClientOptions& options);
  ~Channel();
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  // False once it is lost or the node asked its clients to go.
  bool is_usable() const { return is_usable_.load(std::memory_order_acquire); }
  // The node has gone silent or cannot serve. New requests should use another connection.
  bool is_failing() const { return is_failing_.load(std::memory_order_acquire); }
  // Returns when no asynchronous write is pending, or fails at the deadline.
  Status await_asynchronous_writes(TimePoint deadline);
  // Differs from that of the process's other connections.
  uint64_t serial() const { return serial_; }
  NodeFacts facts() const;
  bool is_sharded() const { return (hello_.features & tcp::kFeatureShards) != 0; }
  // Fails if the node does not have kFeatureHistory.
  Status require_history() const;
  // Nothing is pending, no callback is under way and this is not its own thread: it may be
  // destroyed here and now, by who is its only owner.
  bool may_be_dropped();
  // Completes what is pending and ends the thread; later requests are refused. Not from a callback.
  void stop();

  struct Terms {
    TimePoint deadline;
    bool is_write = false;
    // Sends from this thread where possible: better for one request at a time. Otherwise requests
    // gather and go out together.
    bool at_once = false;
    // The caller waits for the reply anyway, so submit() may read it and run `done` itself.
    bool waits = false;
    // False in a callback of another connection, which is then treated like one of its own.
    bool may_block = true;
    // If the node goes silent, the request expires early, so that the caller can ask another node.
    bool may_move = false;
  };
  // `encode(RequestEncoder&, id)` appends one frame.
  template <typename Encode>
  void submit(const Terms& terms, OnReply done, Encode encode) {
    std::unique_lock lock(mutex_);
    Status refusal = wait_for_room(lock, terms);
    if (refusal.is_ok()) {
      const bool was_empty = unsent_bytes() == 0;
      const std::size_t begin = output_.size();
      const uint64_t id =
          pending_.add({std::move(done), terms.deadline, sent_ + unsent_bytes(), terms.is_write,
                        terms.waits, terms.may_move, arrivals_.load(std::memory_order_relaxed)});
      tcp::RequestEncoder encoder(output_);
      encode(encoder, id);
      refusal = check_size(output_.size() - begin);
      if (refusal.is_ok()) {
        const bool reads_itself = terms.waits && take_over_reading();
        const bool is_sent = after_submit(lock, terms, was_empty);
        if (reads_itself) read_own_reply(id, is_sent ? terms.deadline : TimePoint());
        return;
      }
      done = take_back(id, begin);
    }
    lock.unlock();
    done(std::move(refusal));
  }

 private:
  Status wait_for_room(std::unique_lock<std::mutex>& lock, const Terms& terms);
  Status check_size(std::size_t frame_bytes) const;
  OnReply take_back(uint64_t id, std::size_t begin);
  // Releases the lock, and returns whether the request has left.
  bool after_submit(std::unique_lock<std::mutex>& lock, const Terms& terms, bool was_empty);
  std::size_t unsent_bytes() const { return output_.size() - output_begin_; }
  Status send_some();
  void wake();

  bool take_over_reading();
  void read_own_reply(uint64_t id, TimePoint deadline) noexcept;
  std::optional<tcp::Frame> await_frame(uint64_t id, TimePoint deadline);
  bool watch(const Socket& source, int operation, uint32_t events);

  void run();
  bool wait_for_work();
  // Returns whether the socket may be readable.
  bool wait_for_events(bool has_output, int timeout_ms);
  bool receive(bool is_readable);
  bool cut_frames();
  void handle(const tcp::Frame& frame);
  void expire();
  void end(const Status& why);
  Status without_reply(const PendingRequest& request, const Status& why, uint64_t sent) const;

  void check_silence();
  void note_refusal(const PendingRequest& request, const tcp::Frame& frame);
  // Requires mutex_.
  void note_expiry(const PendingRequest& request);

  const Socket socket_;
  const Socket wake_;  // an eventfd, which is watched for edges and so is never read
  // The epoll instance of the channel's thread. The socket is muted there while a caller reads.
  const Socket events_;
  const std::string endpoint_;
  const tcp::ServerHello hello_;
  const std::size_t max_in_flight_;
  const uint64_t serial_;
  const bool has_alternatives_;
  std::atomic<bool> is_usable_{true};
  std::atomic<bool> is_failing_{false};
  std::atomic<uint64_t> arrivals_{0};  // counts the reads from the socket

  std::mutex mutex_;
  std::condition_variable room_;
  PendingRequests pending_;                   // guarded by mutex_
  std::string output_;                        // guarded by mutex_
  std::size_t output_begin_ = 0;              // guarded by mutex_
  uint64_t sent_ = 0;                         // guarded by mutex_
  TimePoint next_expiry_ = TimePoint::max();  // guarded by mutex_
  bool is_closing_ = false;                   // guarded by mutex_
  bool is_lost_ = false;                      // guarded by mutex_
  Silence silence_;                           // guarded by mutex_

  // Set under mutex_, together with what it takes from pending_.
  std::atomic<bool> is_calling_back_{false};
  std::atomic<bool> is_finished_{false};

  // The thread that has set this flag owns the input.
  std::atomic<bool> is_reading_{false};
  std::string input_;
  std::size_t input_begin_ = 0;

  // The channel's thread only.
  Status end_reason_;
  TimePoint next_tick_;

  std::thread thread_;
};

}  // namespace kvhost::client

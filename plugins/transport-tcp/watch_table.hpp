// The watches of one connection. The client pulls events: each watch_credit request gets one reply,
// which waits until there are events.
//
// Threads:   the connection's.
// Errors:    every request is answered through the ReplyBox, also when it fails.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "kvhost/watch.hpp"
#include "reply_box.hpp"
#include "tcp_metrics.hpp"
#include "wire/request.hpp"

namespace kvhost::tcp {

class WatchTable {
 public:
  WatchTable(ReplyBox& box, TcpMetrics& metrics, uint64_t max_frame_bytes, std::size_t max_watches)
      : box_(box),
        metrics_(metrics),
        max_frame_bytes_(max_frame_bytes),
        max_watches_(max_watches) {}

  // Executes watch_open, watch_credit or watch_close.
  void run(Opcode opcode, uint64_t id, const DecodedRequest& request);
  // Answers the request `id` if it waits for events.
  void cancel(uint64_t id);
  // Takes the events that have arrived, and answers the requests that waited for them.
  void collect();
  // Makes every watch end soon.
  void drain();
  // The size of the events that no request has asked for yet.
  uint64_t held_bytes() const { return held_bytes_; }

 private:
  struct Entry {
    Entry(ReplyBox& box, std::atomic<bool>& table_has_news);

    std::atomic<bool> has_news{false};
    std::atomic<uint64_t> start_version{0};
    BufferedWatch::Taken unsent;
    Opcode waiting_opcode = Opcode::kWatchOpen;
    uint64_t waiting_id = 0;  // 0 if no request waits
    BufferedWatch watch;
  };
  using Entries = std::map<uint64_t, Entry>;

  Status open(uint64_t id, const DecodedRequest& request);
  Status credit(uint64_t id, uint64_t handle);
  void take_news(Entry& entry);
  // Answers the waiting request if it can. A watch that has reported its end is removed.
  void answer(Entries::iterator found);
  void send_events(Entry& entry);
  void remove(Entries::iterator found, const Status& why);
  void reply(Opcode opcode, uint64_t id, std::string_view payload);
  void fail(Opcode opcode, uint64_t id, const Status& why, uint64_t version = 0);

  ReplyBox& box_;
  TcpMetrics& metrics_;
  const uint64_t max_frame_bytes_;
  const std::size_t max_watches_;
  std::atomic<bool> has_news_{false};
  Entries entries_;
  uint64_t last_handle_ = 0;
  uint64_t held_bytes_ = 0;
};

}  // namespace kvhost::tcp

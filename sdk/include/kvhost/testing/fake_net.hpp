// The network service without sockets or threads. The test plays the clients, and its own thread is
// the loop. It enforces the limits on connections, input and output; of the timeouts, it fires only
// the transport's own deadlines, in advance().
//
//   auto client = host.net().connect();
//   client.send("GET apple\n");
//   CHECK(client.read_line() == "ABSENT");
//
// Threads:   the test's, but `post` and `release` of the table on any.
// Lifetime:  outlives its listeners and clients.
// Errors:    a wait for another thread ends after 20 s, so a test fails and never hangs.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <list>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/abi/net.h"
#include "kvhost/detail/boundary.hpp"

namespace kvhost::testing {

class FakeNet {
  struct Listener;
  struct Link;

 public:
  class Client {
   public:
    // Runs the loop until the transport takes no more of the bytes.
    void send(std::string_view bytes) {
      link_->input += bytes;
      link_->has_fresh_input = true;
      net_->run();
    }
    // Sends no more, but still reads.
    void shut_down() {
      link_->is_at_end = true;
      net_->run();
    }
    void reset() {
      link_->is_aborted = true;
      net_->run();
    }
    // Up to the next '\n', which is taken and not returned; the rest if the connection closes.
    std::string read_line() {
      net_->wait_until([&] { return take().find('\n') != std::string::npos || link_->is_closed; });
      std::string line = taken_.substr(0, taken_.find('\n'));
      taken_.erase(0, line.size() + 1);
      return line;
    }
    // What has been sent so far. It does not wait for the store.
    std::string read_all() {
      take();
      return std::exchange(taken_, {});
    }
    // Reads and waits until the transport has closed the connection.
    bool is_closed_by_peer() {
      return net_->wait_until([&] {
        take();
        return link_->is_closed;
      });
    }
    // The bytes that the transport has not consumed, and those that this client has not read.
    std::size_t waiting_input() const { return link_->input.size(); }
    std::size_t waiting_output() const { return link_->output.size(); }

   private:
    friend class FakeNet;
    Client(FakeNet& net, Link& link) : net_(&net), link_(&link) {}
    const std::string& take() {
      while (!link_->output.empty()) {
        link_->sent_bytes += link_->output.size();
        taken_ += std::exchange(link_->output, {});
        net_->run();
      }
      return taken_;
    }

    FakeNet* net_;
    Link* link_;
    std::string taken_;
  };

  FakeNet() {
    table_.size = sizeof(table_);
    table_.self = this;
    fill_listener_slots();
    fill_connection_slots();
  }
  FakeNet(const FakeNet&) = delete;
  FakeNet& operator=(const FakeNet&) = delete;
  const kvh_net* table() const { return &table_; }

  // Connects to the newest listener. Without one that accepts, the client is closed.
  Client connect() {
    Link& link = links_.emplace_back();
    link.is_closed = link.is_released = listeners_.empty() || !listeners_.back().is_accepting;
    if (link.is_closed) return {*this, link};
    Listener& to = listeners_.back();
    const uint64_t most = to.limits.max_connections;
    const bool is_refused = most != 0 && open_links(to) >= most;
    link.listener = &to;
    const kvh_net_peer peer{sizeof(peer),
                            is_refused ? 1U : 0U,
                            detail::to_bytes("127.0.0.1:40000"),
                            detail::to_bytes(to.address),
                            -1,
                            0,
                            {}};
    link.state = to.handler.opened(to.self, to.loop_state,
                                   reinterpret_cast<kvh_net_connection*>(&link), &peer);
    link.is_closing = link.is_closing || is_refused;
    if (link.state == nullptr) link.is_closed = link.is_released = true;
    run();
    return {*this, link};
  }
  // Takes turns until nothing more happens.
  void run() {
    for (bool has_worked = true; has_worked;) {
      has_worked = run_tasks();
      for (Link& link : links_) has_worked = step(link) || has_worked;
      for (Listener& listener : listeners_) {
        if (listener.is_stopped || listener.handler.turn_ended == nullptr) continue;
        const uint64_t next_ns = listener.handler.turn_ended(listener.loop_state);
        has_worked = has_worked || (next_ns != 0 && next_ns <= now_ns_);
      }
    }
  }
  void advance(std::chrono::nanoseconds by) {
    now_ns_ += static_cast<uint64_t>(by.count());
    run();
  }

 private:
  struct Listener {
    FakeNet* net;
    kvh_net_handler handler;
    kvh_net_limits limits;
    void* self;
    std::string address;
    void* loop_state = nullptr;
    bool is_accepting = false;
    bool is_stopped = false;
  };
  struct Link : kvh_net_task {
    Listener* listener = nullptr;
    void* state = nullptr;
    std::string input;
    std::string output;
    uint64_t sent_bytes = 0;
    uint64_t deadline_ns = 0;
    bool has_fresh_input = false;
    bool is_paused = false;
    bool is_at_end = false;
    bool is_closing = false;
    bool is_aborted = false;
    bool is_closed = false;
    bool is_released = false;
  };

  static Listener& of(kvh_net_listener* handle) { return *reinterpret_cast<Listener*>(handle); }
  static Listener& of(kvh_net_loop* handle) { return *reinterpret_cast<Listener*>(handle); }
  static Link& of(kvh_net_connection* handle) { return *reinterpret_cast<Link*>(handle); }

  // Makes one callback, if one is due.
  bool step(Link& link) {
    if (link.is_closed) return false;
    const kvh_net_handler& handler = link.listener->handler;
    const kvh_net_limits& limits = link.listener->limits;
    const auto is_held_back = [&] {
      return link.is_paused ||
             (limits.max_output_bytes != 0 && link.output.size() >= limits.max_output_bytes);
    };
    if (link.is_aborted || link.is_closing) {
      if (link.is_aborted) link.output.clear();
      link.is_closed = true;
      handler.closed(link.state);
    } else if (link.sent_bytes != 0) {
      const uint64_t sent = std::exchange(link.sent_bytes, 0);
      if (handler.writable != nullptr) handler.writable(link.state, sent);
    } else if (link.deadline_ns != 0 && link.deadline_ns <= now_ns_) {
      link.deadline_ns = 0;
      if (handler.deadline != nullptr) handler.deadline(link.state);
    } else if (!is_held_back() && std::exchange(link.has_fresh_input, false) &&
               !link.input.empty()) {
      link.input.erase(0, handler.received(link.state, detail::to_bytes(link.input)));
      link.has_fresh_input = link.has_fresh_input || is_held_back();
      const uint64_t most = limits.max_input_bytes;
      if (link.has_fresh_input || most == 0 || link.input.size() <= most) return true;
      if (handler.limit_reached != nullptr)
        handler.limit_reached(link.state, KVH_NET_INPUT_TOO_LONG);
      link.is_closing = true;
    } else if (!is_held_back() && std::exchange(link.is_at_end, false)) {
      link.is_closing = handler.input_ended == nullptr;
      if (!link.is_closing) handler.input_ended(link.state);
    } else {
      return false;
    }
    return true;
  }
  uint64_t open_links(const Listener& listener) const {
    return static_cast<uint64_t>(std::count_if(links_.begin(), links_.end(), [&](const Link& link) {
      return link.listener == &listener && !link.is_closed;
    }));
  }

  void post(kvh_net_task* task) {
    const std::lock_guard lock(mutex_);
    tasks_.push_back(task);
    posted_.notify_all();
  }
  bool run_tasks() {
    std::vector<kvh_net_task*> tasks;
    {
      const std::lock_guard lock(mutex_);
      tasks.swap(tasks_);
    }
    for (kvh_net_task* const task : tasks) task->run(task);
    return !tasks.empty();
  }
  template <typename Condition>
  bool wait_until(Condition holds,
                  std::chrono::steady_clock::time_point limit = std::chrono::steady_clock::now() +
                                                                std::chrono::seconds(20)) {
    for (run(); !holds(); run()) {
      std::unique_lock lock(mutex_);
      if (!posted_.wait_until(lock, limit, [this] { return !tasks_.empty(); })) return false;
    }
    return true;
  }

  int32_t listen(const kvh_net_listen& request, kvh_net_listener** out, kvh_bytes_sink address,
                 kvh_error* error) {
    std::string name(detail::to_view(request.address));
    if (name.ends_with(":0"))
      name.replace(name.size() - 1, 1, std::to_string(30000 + listeners_.size()));
    Listener& made = listeners_.emplace_back(
        Listener{this, detail::strided(request.handler, request.handler->size, 0),
                 detail::strided(request.limits, request.limits->size, 0), request.self, name});
    const auto create = made.handler.loop_created;
    const int32_t code =
        create == nullptr
            ? KVH_OK
            : create(made.self, reinterpret_cast<kvh_net_loop*>(&made), &made.loop_state, error);
    made.is_stopped = code != KVH_OK;
    if (code != KVH_OK) return code;
    detail::send(address, name);
    *out = reinterpret_cast<kvh_net_listener*>(&made);
    return KVH_OK;
  }
  // Unlike the host's, it returns only after `done`.
  void drain(Listener& listener, uint64_t deadline_ns, kvh_done done) {
    listener.is_accepting = false;
    for (Link& link : links_) {
      if (link.listener != &listener || link.is_closed) continue;
      link.is_closing = listener.handler.draining == nullptr;
      if (!link.is_closing) listener.handler.draining(link.state);
    }
    const auto is_drained = [&] { return open_links(listener) == 0; };
    const std::chrono::steady_clock::time_point limit{std::chrono::nanoseconds(deadline_ns)};
    deadline_ns == 0 ? wait_until(is_drained) : wait_until(is_drained, limit);
    done.fn(done.ctx, KVH_OK, nullptr);
  }
  void stop(Listener& listener) {
    if (listener.is_stopped) return;
    listener.is_accepting = false;
    for (Link& link : links_) link.is_aborted = link.is_aborted || link.listener == &listener;
    wait_until([&] {
      const auto is_held = [&](const Link& link) {
        return link.listener == &listener && !link.is_released;
      };
      const auto is_busy = listener.handler.is_busy;
      return std::none_of(links_.begin(), links_.end(), is_held) &&
             (is_busy == nullptr || is_busy(listener.loop_state) == 0);
    });
    listener.is_stopped = true;
  }

  void fill_listener_slots() {
    using Handle = kvh_net_listener*;
    table_.listen = [](void* self, const kvh_net_listen* request, Handle* out,
                       kvh_bytes_sink address, kvh_error* error) noexcept {
      return static_cast<FakeNet*>(self)->listen(*request, out, address, error);
    };
    table_.accept = [](Handle handle, kvh_error* /*error*/) noexcept -> int32_t {
      of(handle).is_accepting = true;
      return KVH_OK;
    };
    table_.set_limits = [](Handle handle, const kvh_net_limits* limits) noexcept {
      of(handle).limits = detail::strided(limits, limits->size, 0);
    };
    table_.connections = [](Handle handle) noexcept {
      return of(handle).net->open_links(of(handle));
    };
    table_.drain = [](Handle handle, uint64_t deadline_ns, kvh_done done) noexcept {
      of(handle).net->drain(of(handle), deadline_ns, done);
    };
    table_.stop = [](Handle handle) noexcept { of(handle).net->stop(of(handle)); };
    table_.destroy = table_.stop;
    table_.post = [](kvh_net_loop* loop, kvh_net_task* task) noexcept { of(loop).net->post(task); };
    table_.now_ns = [](kvh_net_loop* loop) noexcept { return of(loop).net->now_ns_; };
  }
  void fill_connection_slots() {
    using Handle = kvh_net_connection*;
    table_.loop_of = [](Handle handle) noexcept {
      return reinterpret_cast<kvh_net_loop*>(of(handle).listener);
    };
    table_.send = [](Handle handle, const kvh_bytes* pieces, uint64_t count) noexcept {
      Link& link = of(handle);
      if (link.is_closing || link.is_aborted) return;
      for (uint64_t i = 0; i < count; ++i) link.output += detail::to_view(pieces[i]);
    };
    table_.queued_bytes = [](Handle handle) noexcept -> uint64_t {
      return of(handle).output.size() + of(handle).sent_bytes;
    };
    table_.set_paused = [](Handle handle, int32_t is_paused) noexcept {
      Link& link = of(handle);
      if (std::exchange(link.is_paused, is_paused != 0) && is_paused == 0)
        link.has_fresh_input = true;
    };
    table_.set_deadline = [](Handle handle, uint64_t at_ns) noexcept {
      of(handle).deadline_ns = at_ns;
    };
    table_.set_held = [](Handle /*handle*/, uint64_t /*input*/, uint64_t /*output*/) noexcept {};
    table_.close = [](Handle handle) noexcept { of(handle).is_closing = true; };
    table_.abort = [](Handle handle) noexcept { of(handle).is_aborted = true; };
    table_.release = [](Handle handle) noexcept {
      Link& link = of(handle);
      link.run = [](kvh_net_task* task) noexcept { static_cast<Link*>(task)->is_released = true; };
      link.listener->net->post(&link);
    };
  }

  kvh_net table_{};
  std::list<Listener> listeners_;
  std::list<Link> links_;
  uint64_t now_ns_ = static_cast<uint64_t>(std::chrono::steady_clock::now().time_since_epoch() /
                                           std::chrono::nanoseconds(1));
  std::mutex mutex_;
  std::condition_variable posted_;
  std::vector<kvh_net_task*> tasks_;
};

}  // namespace kvhost::testing

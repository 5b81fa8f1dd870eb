// A transport on the host's network service. The host listens, accepts, enforces the limits and
// drains; the derived class creates a NetConnection for each client. For a protocol of requests and
// replies, see pipelined_connection.hpp.
//
// Threads:   as Transport. make_connection() runs on the new connection's loop.
// Lifetime:  the host calls stop() before it destroys a transport. A derived class that may be
//            destroyed without that must call stop() in its own destructor.
// Errors:    start() fails with ADDRESS_IN_USE, INVALID_ARGUMENT, or NOT_SUPPORTED if the host
//            is older than ABI 1.1.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/net_connection.hpp"
#include "kvhost/transport.hpp"

namespace kvhost {

// As kvh_net_limits. Zero means no limit.
struct NetLimits {
  uint64_t max_connections = 1024;
  uint64_t max_input_bytes = uint64_t{1} << 20;
  uint64_t max_output_bytes = uint64_t{1} << 20;
  std::chrono::nanoseconds idle_timeout{0};
  std::chrono::nanoseconds read_timeout{std::chrono::seconds(30)};
  std::chrono::nanoseconds write_timeout{std::chrono::seconds(30)};

  kvh_net_limits to_abi() const {
    return {sizeof(kvh_net_limits),
            0,
            max_connections,
            max_input_bytes,
            max_output_bytes,
            static_cast<uint64_t>(idle_timeout.count()),
            static_cast<uint64_t>(read_timeout.count()),
            static_cast<uint64_t>(write_timeout.count())};
  }
};

class NetTransport : public Transport {
 public:
  ~NetTransport() override {
    if (listener_ != nullptr) net_->destroy(listener_);
  }
  NetTransport(const NetTransport&) = delete;
  NetTransport& operator=(const NetTransport&) = delete;

  Status start() override {
    if (net_ == nullptr) {
      return {StatusCode::NOT_SUPPORTED,
              "this transport needs the network service of plugin ABI 1.1; upgrade kvhost"};
    }
    const kvh_net_limits limits = limits_.to_abi();
    const kvh_net_handler callbacks = handler();
    const kvh_net_listen request{
        sizeof(request), max_threads_, detail::to_bytes(listen_),    &limits,
        &callbacks,      this,         detail::to_bytes(protocols_), listen_flags_};
    kvh_error error = detail::make_error();
    kvh_net_listener* listener = nullptr;
    KVHOST_TRY(detail::read_status(
        net_->listen(net_->self, &request, &listener, detail::string_sink(address_), &error),
        &error));
    listener_ = listener;
    on_listening(address_);
    return detail::read_status(net_->accept(listener, &error), &error);
  }
  void drain(Deadline deadline, std::function<void()> drained) override {
    if (listener_ == nullptr) return drained();
    drained_ = std::move(drained);
    const std::chrono::nanoseconds at = deadline.time_since_epoch();
    net_->drain(
        listener_,
        deadline == Deadline::max() ? 0 : static_cast<uint64_t>(std::max<int64_t>(1, at.count())),
        {[](void* self, int32_t /*code*/, const kvh_error* /*error*/) noexcept {
           detail::swallowed(std::exchange(static_cast<NetTransport*>(self)->drained_, {}));
         },
         this});
  }
  void stop(Deadline /*deadline*/) override {
    if (listener_ != nullptr) net_->stop(listener_);
    loops_.clear();
  }
  std::vector<std::string> addresses() const override { return {address_}; }

 protected:
  // With `max_threads` 0, the transport uses its whole share of [node] io_threads.
  NetTransport(const Context& context, std::string listen, NetLimits limits = {},
               uint32_t max_threads = 0)
      : net_(context.service<kvh_net>(KVH_SERVICE_NET)),
        listen_(std::move(listen)),
        limits_(limits),
        max_threads_(max_threads) {}

  // Makes the store calls of each turn of a loop one group (kvh_store.group_begin), so that the
  // requests of all its connections share their costs. Call it in the constructor. A loop's thread
  // must then never wait for a store call.
  void group_requests(Store store) { grouped_store_ = store; }
  // See kvh_net_listen.protocols. Call it in the constructor.
  void offer_protocols(std::string protocols) { protocols_ = std::move(protocols); }
  // See KVH_NET_LISTEN_FORWARDED_FOR. Call it in the constructor.
  void expect_forwarded_for() { listen_flags_ |= KVH_NET_LISTEN_FORWARDED_FOR; }
  // Any thread, after start().
  void set_limits(const NetLimits& limits) {
    const kvh_net_limits raw = limits.to_abi();
    if (listener_ != nullptr) net_->set_limits(listener_, &raw);
  }
  // Any thread.
  uint64_t open_connections() const {
    return listener_ == nullptr ? 0 : net_->connections(listener_);
  }

 private:
  // `loop` is one that make_loop() returned. Null or an exception drops the client.
  virtual std::shared_ptr<NetConnection> make_connection(NetLoop& loop, const NetPeer& peer) = 0;
  virtual Result<std::unique_ptr<NetLoop>> make_loop() { return std::make_unique<NetLoop>(); }
  // Runs in start(), before the first connection. `address` has the real port.
  virtual void on_listening(const std::string& /*address*/) {}

  static int32_t loop_created(void* self, kvh_net_loop* handle, void** state,
                              kvh_error* error) noexcept {
    return detail::guarded(error, "make_loop", [&]() -> int32_t {
      auto& transport = *static_cast<NetTransport*>(self);
      auto made = transport.make_loop();
      if (!made) return detail::write_status(error, made.error());
      NetLoop& loop = *transport.loops_.emplace_back(std::move(*made));
      loop.net_ = transport.net_;
      loop.handle_ = handle;
      loop.turn_group_.set_store(transport.grouped_store_);
      *state = &loop;
      return KVH_OK;
    });
  }
  static void* opened(void* self, void* loop, kvh_net_connection* handle,
                      const kvh_net_peer* raw) noexcept {
    const NetPeer peer{
        detail::to_view(raw->address), detail::to_view(raw->local_address), raw->descriptor,
        raw->is_over_limit != 0,       detail::to_view(raw->refusal),       handle};
    std::shared_ptr<NetConnection> made;
    detail::swallowed(
        [&] {
          made =
              static_cast<NetTransport*>(self)->make_connection(*static_cast<NetLoop*>(loop), peer);
        },
        "make_connection");
    if (made == nullptr) return nullptr;
    made->loop_ = static_cast<NetLoop*>(loop);
    made->handle_ = handle;
    made->while_open_ = made;
    made->contain([&] { made->on_open(peer); });
    return made.get();
  }
  template <auto Callback, typename... Arguments>
  static void call(void* state, Arguments... arguments) noexcept {
    auto& connection = *static_cast<NetConnection*>(state);
    connection.contain([&] { (connection.*Callback)(arguments...); });
  }
  static kvh_net_handler handler() {
    kvh_net_handler table{};
    table.size = sizeof(table);
    table.loop_created = &loop_created;
    table.opened = &opened;
    table.received = [](void* state, kvh_bytes bytes) noexcept -> uint64_t {
      auto& connection = *static_cast<NetConnection*>(state);
      std::size_t consumed = 0;
      connection.loop_->turn_group_.begin();
      connection.contain([&] { consumed = connection.on_receive(detail::to_view(bytes)); });
      return consumed;
    };
    table.input_ended = &call<&NetConnection::on_input_end>;
    table.hung_up = &call<&NetConnection::on_hang_up>;
    table.writable = &call<&NetConnection::on_writable, uint64_t>;
    table.deadline = &call<&NetConnection::on_deadline>;
    table.limit_reached = [](void* state, uint32_t limit) noexcept {
      call<&NetConnection::on_limit>(state, static_cast<NetLimit>(limit));
    };
    table.draining = &call<&NetConnection::on_drain>;
    table.closed = [](void* state) noexcept {
      const auto connection = std::move(static_cast<NetConnection*>(state)->while_open_);
      call<&NetConnection::on_close>(connection.get());
    };
    table.turn_ended = [](void* loop) noexcept -> uint64_t {
      return static_cast<NetLoop*>(loop)->finish_turn();
    };
    table.is_busy = [](void* loop) noexcept -> int32_t {
      return static_cast<NetLoop*>(loop)->is_busy() ? 1 : 0;
    };
    return table;
  }

  const kvh_net* const net_;
  const std::string listen_;
  const NetLimits limits_;
  const uint32_t max_threads_;
  std::optional<Store> grouped_store_;
  std::string protocols_;
  uint64_t listen_flags_ = 0;
  std::string address_;
  std::atomic<kvh_net_listener*> listener_{nullptr};
  std::vector<std::unique_ptr<NetLoop>> loops_;
  std::function<void()> drained_;
};

}  // namespace kvhost

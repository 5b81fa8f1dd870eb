#include "loop.hpp"

#include <pthread.h>

#include <boost/asio/bind_allocator.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <new>
#include <utility>

#include "connection.hpp"
#include "support/signal_stack.hpp"

namespace kvhost::net {

template <typename T>
struct Loop::SlotAllocator {
  using value_type = T;
  explicit SlotAllocator(HandlerSlot* memory) : slot(memory) {}
  template <typename Other>
  explicit(false) SlotAllocator(const SlotAllocator<Other>& other) : slot(other.slot) {}
  T* allocate(std::size_t /*count*/) const {
    static_assert(sizeof(T) <= sizeof(HandlerSlot));
    return reinterpret_cast<T*>(slot);
  }
  void deallocate(T* /*memory*/, std::size_t /*count*/) const {}
  bool operator==(const SlotAllocator&) const = default;

  HandlerSlot* slot;
};

Status Loop::create_state() {
  const auto create = endpoint_.handler.loop_created;
  if (create == nullptr) return {};
  kvh_error error = detail::make_error();
  return detail::read_status(create(endpoint_.self, this, &state_, &error), &error);
}

void Loop::start(std::size_t number) {
  const std::string name =
      "kvh-" + endpoint_.tenant.name.substr(0, 7) + "-" + std::to_string(number);
  begin_turn();
  thread_ = std::thread([this, name] {
    ::pthread_setname_np(::pthread_self(), name.c_str());
    support::ensure_signal_stack();
    const auto work = boost::asio::make_work_guard(context_);
    while (!context_.stopped()) {
      try {
        context_.run();
      } catch (const std::bad_alloc&) {
        // Connections contain their own failures, so this one has cost a new client at most.
        endpoint_.tenant.log.warning("closed a new connection: out of memory");
      }
    }
  });
}

void Loop::join() {
  if (thread_.joinable()) thread_.join();
}

void Loop::run_tasks() {
  for (kvh_net_task* task = tasks_.take(); task != nullptr;) {
    begin_turn();
    kvh_net_task* const current = std::exchange(task, task->next);
    const support::WatchedCall watched(kTransportCallback, current->run);
    current->run(current);
  }
}

void Loop::queue_turn_end() noexcept {
  is_in_turn_ = true;
  tasks_.note_awake();
  now_ns_ = steady_ns();
  boost::asio::post(context_, boost::asio::bind_allocator(SlotAllocator<char>(&turn_slot_),
                                                          [this] { end_turn(); }));
}

void Loop::end_turn() {
  if (tasks_.has_due()) run_tasks();
  // A callback may touch further connections.
  for (std::size_t i = 0; i < touched_.size(); ++i) touched_[i]->receive();
  const kvh_net_handler& table = endpoint_.handler;
  const uint64_t next_ns = table.turn_ended == nullptr ? 0 : handler()->turn_ended(state_);
  is_in_turn_ = false;
  settling_.swap(touched_);
  for (Connection* const connection : settling_) connection->settle();
  settling_.clear();
  if (!is_in_turn_ && !tasks_.try_sleep()) begin_turn();

  const NetMetrics& metrics = endpoint_.tenant.metrics;
  if (received_bytes != 0) metrics.received_bytes.add(static_cast<double>(received_bytes));
  if (sent_bytes != 0) metrics.sent_bytes.add(static_cast<double>(sent_bytes));
  received_bytes = sent_bytes = 0;

  if (drained_ && sockets_ == 0) std::exchange(drained_, nullptr)();
  if (is_stopping_ && connections_.empty() &&
      (table.is_busy == nullptr || handler()->is_busy(state_) == 0)) {
    return context_.stop();
  }
  if (next_ns > now_ns_) {
    next_turn_.set(next_ns, [this] { begin_turn(); });
  } else if (next_ns != 0) {
    begin_turn();
  }
}

void Loop::adopt(Socket socket) {
  if (is_stopping_) return;
  begin_turn();
  if (touched_.capacity() <= connections_.size() || settling_.capacity() <= connections_.size()) {
    touched_.reserve(2 * connections_.size() + 8);
    settling_.reserve(touched_.capacity());
  }
  const auto connection = std::make_shared<Connection>(*this, std::move(socket));
  connections_.emplace(connection.get(), connection);
  ++endpoint_.handles;
  ++sockets_;
  connection->open();
  if (is_draining_) connection->drain();
}

Loop::PendingLogin Loop::add_pending_login(Connection& connection) {
  const uint64_t share = endpoint_.tenant.admission.max_pending / endpoint_.loops;
  if (!pending_logins_.empty() && pending_logins_.size() >= share) {
    pending_logins_.front()->give_up_login();
  }
  return pending_logins_.insert(pending_logins_.end(), &connection);
}

void Loop::report_handshake_failure(const std::string& peer, const std::string& why) {
  endpoint_.tenant.metrics.handshake_failures.add();
  log_handshake_failure(peer, why);
}

void Loop::log_handshake_failure(const std::string& peer, const std::string& why) {
  constexpr uint64_t kPauseNs = 10'000'000'000;
  if (now_ns_ < next_failure_log_ns_) return;
  next_failure_log_ns_ = now_ns_ + kPauseNs;
  endpoint_.tenant.log.warning("the handshake with " + peer + " failed: " + why);
}

void Loop::set_limits(const kvh_net_limits& limits) {
  limits_ = limits;
  for (const auto& [connection, owner] : connections_) connection->touch();
}

void Loop::drain(std::function<void()> drained) {
  begin_turn();
  is_draining_ = true;
  drained_ = std::move(drained);
  for (const auto& [connection, owner] : connections_) connection->drain();
}

void Loop::abort_connections() {
  begin_turn();
  for (const auto& [connection, owner] : connections_) connection->abort();
}

void Loop::close_unadmitted() {
  begin_turn();
  for (const auto& [connection, owner] : connections_) connection->close_unless_admitted();
}

void Loop::stop() {
  is_stopping_ = true;
  abort_connections();
}

}  // namespace kvhost::net

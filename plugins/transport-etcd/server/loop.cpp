#include "server/loop.hpp"

#include <algorithm>
#include <chrono>

#include "api/methods.hpp"
#include "server/connection.hpp"

namespace kvhost::etcd {

void Loop::start_tracking() { starter_ = std::make_unique<TrackingStarter>(environment_, *this); }

const ClusterView& Loop::cluster() {
  return now_ns() < cluster_expiry_ns_ ? cluster_ : refresh_cluster();
}

const ClusterView& Loop::refresh_cluster() {
  constexpr uint64_t kLifetimeNs = 100'000'000;
  if (const auto status = environment_.store.session_info(KVH_NO_CLIENT, "status")) {
    cluster_ = ClusterView::parse(*status, environment_.node.uses_tls);
  }
  cluster_expiry_ns_ = now_ns() + kLifetimeNs;
  return cluster_;
}

void Loop::count(const Method& method, GrpcCode code, uint64_t started_ns) {
  MethodSeries& series = series_[&method];
  std::optional<Series>& requests = series.requests[static_cast<std::size_t>(code)];
  if (!requests) requests = environment_.requests.series({method.name(), name_of(code)});
  requests->add();
  if (method.is_stream()) return;
  if (!series.durations) series.durations = environment_.durations.series({method.name()});
  const std::chrono::duration<double> taken =
      std::chrono::steady_clock::now().time_since_epoch() - std::chrono::nanoseconds(started_ns);
  series.durations->observe(taken.count());
}

void Loop::add_ready(Routine& routine) noexcept {
  routine.next_ready_ = nullptr;
  (first_ready_ == nullptr ? first_ready_ : last_ready_->next_ready_) = &routine;
  last_ready_ = &routine;
}

void Loop::add_changed(std::shared_ptr<Connection> connection) {
  connection->next_changed = std::move(first_changed_);
  first_changed_ = std::move(connection);
}

void Loop::run_pending() {
  while (first_ready_ != nullptr || first_changed_ != nullptr) {
    if (first_ready_ != nullptr) {
      std::exchange(first_ready_, first_ready_->next_ready_)->run();
      continue;
    }
    const std::shared_ptr<Connection> connection = std::move(first_changed_);
    first_changed_ = std::move(connection->next_changed);
    connection->flush();
  }
}

uint64_t Loop::on_turn_end() {
  while (!alarms_.empty() && alarms_.begin()->first <= now_ns()) alarms_.begin()->second->wake();
  run_pending();
  const uint64_t next_ns = std::min(starter_ == nullptr ? UINT64_MAX : starter_->check(),
                                    alarms_.empty() ? UINT64_MAX : alarms_.begin()->first);
  return next_ns == UINT64_MAX ? 0 : next_ns;
}

}  // namespace kvhost::etcd

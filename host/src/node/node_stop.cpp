// The way down of node.hpp.
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "node/node.hpp"

namespace kvhost::host {

Node::~Node() {
  if (const Status status = shut_down(std::chrono::steady_clock::now()); !status) {
    node_log_.error(status.message());
  }
}

Status Node::shut_down(TimePoint deadline) {
  if (is_down_) return {};
  is_down_ = true;
  // After a failed start, one of these may be running.
  for (const auto& part : unstarted_) {
    if (part != nullptr) part->instance->stop(deadline);
  }
  if (is_up_ && change_->restarts_unsealed()) {
    // A slow sync must not take the time in which the watchers get their last events.
    const auto began = std::chrono::steady_clock::now();
    facade_.end_writes(began + drain_timeout() / 2);
    deadline += std::chrono::steady_clock::now() - began;
  }
  running_.begin_drain(KVH_KIND_TRANSPORT, deadline);
  facade_.begin_drain();
  running_.await_drain(KVH_KIND_TRANSPORT, deadline);
  // The services drain after the clients, so that they see the last write.
  running_.begin_drain(KVH_KIND_SERVICE, deadline);
  running_.begin_drain(KVH_KIND_FILTER, deadline);
  running_.await_drain(KVH_KIND_SERVICE, deadline);
  running_.await_drain(KVH_KIND_FILTER, deadline);
  facade_.finish_drain(deadline);
  running_.stop(KVH_KIND_TRANSPORT, deadline);
  running_.stop(KVH_KIND_SERVICE, deadline);
  // Only the threads of the transports call a filter, and they have ended.
  running_.stop(KVH_KIND_FILTER, deadline);
  running_.begin_drain(KVH_KIND_EXPORTER, deadline);
  running_.stop(KVH_KIND_EXPORTER, deadline);
  if (engine_metrics_ != nullptr) {
    services_.metrics().remove_source(engine_metrics_.get());
    services_.metrics().remove_source(node_metrics_.get());
  }
  if (disk_metrics_ != nullptr) services_.metrics().remove_source(disk_metrics_.get());
  watch_.reset();
  if (monitor_ != nullptr) monitor_->stop();
  security_.stop();
  if (change_ == nullptr || change_->needs_log()) {
    data_.judge_log(is_attached_ ? running_strategy() : std::nullopt, deadline);
  }
  if (is_up_) change_->stopping();
  if (ordering_ != nullptr) ordering_->stopping();
  if (replication_ != nullptr) {
    if (const Status begun = replication_->instance->begin_drain(deadline); !begun) {
      node_log_.warning(begun.message());
    }
    if (const Status drained = replication_->instance->finish_drain(deadline); !drained) {
      node_log_.warning(drained.message());
    }
    replication_->instance->stop(deadline);
  }
  if (ordering_ != nullptr) ordering_->stopped();
  if (monitor_ != nullptr) monitor_->release();
  journals_.close_all();
  facade_.stop();
  if (replication_metrics_ != nullptr)
    services_.metrics().remove_source(replication_metrics_.get());
  // Ends a manual compaction that may still run on the executor's threads, which are joined next.
  Status closed = engine_ == nullptr ? Status() : engine_->close();
  if (closed && is_up_) closed = change_->stopped();
  if (closed) data_.end_replication();
  services_.stop();
  // The policies go after the engine, which may still ask them; components after their adapters.
  replication_metrics_.reset();
  members_.set_monitor(nullptr);
  monitor_.reset();
  change_.reset();
  ordering_.reset();
  engine_metrics_.reset();
  node_metrics_.reset();
  engine_.reset();
  hangs_.stop();
  running_.destroy_all(deadline);
  unstarted_.clear();
  replication_.reset();
  return closed;
}

}  // namespace kvhost::host

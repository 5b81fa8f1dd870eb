// A steady load for a cluster, and the check that none of its acknowledged writes was lost.
#pragma once

#include <atomic>
#include <catch2/catch.hpp>
#include <mutex>
#include <thread>

#include "support/process_cluster.hpp"

namespace kvhost::testing {

// A client that writes numbered keys to a node until it is stopped, and notes what was
// acknowledged.
class Writer {
 public:
  Writer(ProcessCluster& cluster, std::vector<std::string> nodes, std::string prefix)
      : cluster_(cluster), nodes_(std::move(nodes)), prefix_(std::move(prefix)) {
    thread_ = std::thread([this] { run(); });
  }
  ~Writer() { stop(); }
  void stop() {
    is_stopping_ = true;
    if (thread_.joinable()) thread_.join();
  }
  std::size_t count() const {
    const std::lock_guard lock(mutex_);
    return acknowledged_.size();
  }
  std::vector<std::string> acknowledged() const {
    const std::lock_guard lock(mutex_);
    return acknowledged_;
  }

 private:
  void run() {
    std::optional<client::Client> client;
    for (std::size_t i = 0; !is_stopping_; ++i) {
      if (!client) client = cluster_.connect(nodes_[i % nodes_.size()], std::chrono::seconds(3));
      if (!client) continue;
      const std::string key = prefix_ + std::to_string(i);
      if (client->put(key, "value of " + key)) {
        const std::lock_guard lock(mutex_);
        acknowledged_.push_back(key);
      } else {
        client.reset();
      }
    }
  }

  ProcessCluster& cluster_;
  const std::vector<std::string> nodes_;
  const std::string prefix_;
  std::atomic<bool> is_stopping_{false};
  mutable std::mutex mutex_;
  std::vector<std::string> acknowledged_;
  std::thread thread_;
};

inline bool holds_all(ProcessCluster& cluster, const std::string& node,
                      const std::vector<std::string>& keys) {
  std::string missing;
  const bool holds = eventually([&] {
    auto client = cluster.connect(node, std::chrono::seconds(30));
    if (!client) return false;
    const auto entries = client->multi_get(keys);
    if (!entries) return false;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const auto& entry = (*entries)[i];
      if (!entry || entry->value != "value of " + keys[i]) {
        missing = keys[i];
        return true;
      }
    }
    return true;
  });
  UNSCOPED_INFO(node << " misses: " << missing);
  return holds && missing.empty();
}

}  // namespace kvhost::testing

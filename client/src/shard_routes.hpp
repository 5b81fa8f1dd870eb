// The client's copy of the shard map, with the endpoints of each shard. Until it has learned a map,
// everything goes to the endpoints that the user gave, which are called home.
//
// Threads:   any. No function waits for the network.
// Lifetime:  the Endpoints that it returns live as long as it does.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "endpoints.hpp"
#include "kvhost/shard_map.hpp"

namespace kvhost::client {

class ShardRoutes {
 public:
  explicit ShardRoutes(ClientOptions options) : home(std::move(options)) {}
  ShardRoutes(const ShardRoutes&) = delete;
  ShardRoutes& operator=(const ShardRoutes&) = delete;

  struct Route {
    std::string shard;
    SlotSet slots;
    Endpoints* endpoints = nullptr;

    bool operator==(const Route&) const = default;
  };

  bool has_map() const { return has_map_.load(std::memory_order_acquire); }
  // `source` is the endpoint that sent the view. Returns whether any route has changed.
  bool learn(const ShardView& view, const std::string& source);
  // Completes what is pending, and refuses new connections. The owner must call it before it
  // destroys anything that callbacks use.
  void close();

  // The spaces above 0 exist only on the first shard.
  Endpoints& of_slot(uint32_t space, uint16_t slot);
  Endpoints& of_key(uint32_t space, std::string_view key) {
    return has_map() ? of_slot(space, key_slot(key)) : home;
  }
  std::vector<Route> all() const;

  Endpoints home;

 private:
  Endpoints& endpoints_of(const Shard& shard, const std::string& preferred);

  std::atomic<bool> has_map_{false};
  mutable std::mutex mutex_;
  bool is_closed_ = false;
  std::vector<Route> routes_;
  std::map<std::vector<std::string>, Endpoints> pools_;  // by a shard's sorted addresses
};

}  // namespace kvhost::client

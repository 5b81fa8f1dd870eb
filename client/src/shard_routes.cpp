#include "shard_routes.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/transport_address.hpp"

namespace kvhost::client {

void ShardRoutes::close() {
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  for (auto& [addresses, pool] : pools_) pool.close();
  home.close();
}

Endpoints& ShardRoutes::endpoints_of(const Shard& shard, const std::string& preferred) {
  ClientOptions options = home.options();
  options.endpoints = addresses_for(shard, "tcp", options.tls != nullptr);
  std::vector<std::string> sorted = options.endpoints;
  std::ranges::sort(sorted);
  if (!preferred.empty()) {
    std::erase(options.endpoints, preferred);
    options.endpoints.insert(options.endpoints.begin(), preferred);
  }
  return pools_.try_emplace(std::move(sorted), std::move(options)).first->second;
}

bool ShardRoutes::learn(const ShardView& view, const std::string& source) {
  const std::lock_guard lock(mutex_);
  if (is_closed_ || !home.options().routes) return false;
  std::vector<Route> routes;
  for (const Shard& shard : view.map.shards) {
    if (shard.addresses("tcp").empty()) continue;
    // The node that the user chose keeps serving its own shard.
    const bool is_own = shard.id == view.ownership.shard;
    routes.push_back({shard.id, shard.slots, &endpoints_of(shard, is_own ? source : "")});
  }
  if (routes.empty() || routes == routes_) return false;
  routes_ = std::move(routes);
  has_map_.store(true, std::memory_order_release);
  return true;
}

Endpoints& ShardRoutes::of_slot(uint32_t space, uint16_t slot) {
  const std::lock_guard lock(mutex_);
  for (const Route& route : routes_) {
    if (space != 0 || route.slots.contains(slot)) return *route.endpoints;
  }
  return home;
}

std::vector<ShardRoutes::Route> ShardRoutes::all() const {
  const std::lock_guard lock(mutex_);
  return routes_;
}

}  // namespace kvhost::client

#include "shard_routes.hpp"

#include <algorithm>
#include <utility>

#include "replies.hpp"

namespace kvhost::client {

// Callbacks may use the routes until the last connection is closed.
ShardRoutes::~ShardRoutes() {
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  for (auto& [addresses, pool] : pools_) pool.close();
  home.close();
}

Endpoints& ShardRoutes::endpoints_of(const Shard& shard, const std::string& preferred) {
  ClientOptions options = home.options();
  options.endpoints = shard.addresses("tcp");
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

void ShardRoutes::learn_later(Endpoints& source) {
  // The caller may be the connection's own thread, which cannot wait long for a free request slot.
  constexpr std::chrono::milliseconds kPatience{500};
  if (!home.options().routes || is_asking_.exchange(true)) return;
  const auto channel = source.channel();
  if (!channel) {
    is_asking_ = false;
    return;
  }
  (*channel)->submit(
      {std::chrono::steady_clock::now() + kPatience},
      [this, endpoint = (*channel)->facts().endpoint](const Result<tcp::Frame>& reply) {
        if (const Result<ShardView> view = to_shard_view(reply)) learn(*view, endpoint);
        is_asking_ = false;
      },
      [](tcp::RequestEncoder& encoder, uint64_t id) { encoder.shard_view(id); });
}

Endpoints& ShardRoutes::of_key(uint32_t space, std::string_view key) {
  if (!has_map()) return home;
  const uint16_t slot = key_slot(key);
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

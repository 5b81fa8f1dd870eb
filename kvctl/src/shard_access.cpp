#include "shard_access.hpp"

#include <algorithm>

namespace kvhost::kvctl {

Result<client::Client> connect_to_shard(const Invocation& call, const Shard& shard) {
  KVHOST_TRY_ASSIGN(client::ClientOptions options, call.client_options());
  options.endpoints = shard.addresses("tcp");
  if (options.endpoints.empty()) {
    return Status(StatusCode::CONNECTION_FAILED, "the shard has not joined the cluster yet");
  }
  options.routes = false;
  options.connect_timeout =
      std::min<std::chrono::milliseconds>(call.timeout, std::chrono::seconds(1));
  return client::Client::connect(std::move(options));
}

Result<ShardMap> current_map(Invocation& call) {
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(ShardView view, client->shards());
  if (view.map.shards.empty()) return std::move(view.map);
  Result<client::Client> first = connect_to_shard(call, view.map.shards.front());
  Result<ShardView> newer = first ? first->shards() : first.error();
  return std::move(newer && newer->map.revision >= view.map.revision ? newer->map : view.map);
}

}  // namespace kvhost::kvctl

#include "shard/shard_access.hpp"

#include <algorithm>

#include "json_path.hpp"
#include "kvhost/transport_address.hpp"

namespace kvhost::kvctl {

Result<client::Client> connect_to_shard(const Invocation& call, const Shard& shard) {
  KVHOST_TRY_ASSIGN(client::ClientOptions options, call.client_options());
  options.endpoints = addresses_for(shard, "tcp", options.tls != nullptr);
  if (options.endpoints.empty()) {
    return Status(StatusCode::CONNECTION_FAILED,
                  "its addresses are unknown, because it has not reported to the first shard");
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

Result<boost::json::value> order_shards(Invocation& call, const std::string& command,
                                        const boost::json::object& arguments) {
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY(client->shards().status());
  Result<boost::json::value> answer = call.run_on_node("service/sharding/" + command, arguments);
  if (answer) return answer;
  return answer.error().with_message(std::string(answer.error().cause()));
}

std::vector<support::ShardAdvice> advice_of(const Invocation& call, const Shard& first) {
  Result<client::Client> client = connect_to_shard(call, first);
  const auto own = client ? ask_section(*client, "shards", call.timeout) : client.error();
  return from_json<NodeShards>(own.value_or(boost::json::value())).advice;
}

}  // namespace kvhost::kvctl

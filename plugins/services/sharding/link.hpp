// A connection to another group, over which this node runs the command `peer`.
//
// Threads:   one at a time.
// Errors:    those of the other group or of the connection. After a node has failed to answer, the
//            next call begins with another node.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/client/client.hpp"
#include "kvhost/shard_map.hpp"
#include "settings.hpp"

namespace kvhost::sharding {

class Link {
 public:
  explicit Link(const Settings& settings) : options_(settings.peers), wire_(settings.wire) {}

  // The next call begins with the first of its endpoints.
  void rewind() { current_.clear(); }

  template <typename Reply, typename Request>
  Result<Reply> call(const std::vector<std::string>& endpoints, std::string_view op,
                     const Request& request, std::chrono::milliseconds timeout) {
    KVHOST_TRY_ASSIGN(const std::string reply,
                      call_any(endpoints, op, encode_shard_record(request), timeout));
    return decode_shard_record<Reply>(reply, op);
  }

 private:
  Result<std::string> call_any(std::vector<std::string> endpoints, std::string_view op,
                               std::string_view body, std::chrono::milliseconds timeout);
  Result<std::string> call_current(const std::string& arguments, std::chrono::milliseconds timeout);

  client::ClientOptions options_;
  const Wire& wire_;
  std::string current_;
  std::optional<client::Client> client_;
};

}  // namespace kvhost::sharding

// The leases that keys had at the start of an interval, and whether those leases still exist.
//
// Threads:   one.
// Memory:    it keeps every key of the range that had a lease.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "history/interval.hpp"

namespace kvhost::kvctl {

class EarlierLeases {
 public:
  struct Lease {
    int64_t id = 0;  // 0 if the key had none
    bool has_ended = false;
  };

  static Result<EarlierLeases> load(const Interval& interval, const client::Range& range,
                                    client::CallOptions options);

  Result<Lease> lease_of(const std::string& key);

 private:
  explicit EarlierLeases(client::Client& client) : client_(&client) {}

  client::Client* client_;
  std::map<std::string, int64_t> ids_;
  std::map<int64_t, bool> has_ended_;
};

}  // namespace kvhost::kvctl

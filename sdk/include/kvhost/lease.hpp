// Leases: keys that are deleted when their owner stops renewing them. WriteRequest::put_leased()
// attaches a key. It needs ABI 1.2.
//
// Threads:   as Store.
// Lifetime:  as Store.
// Errors:    KEY_ABSENT if the lease does not exist or has ended, CONFLICT if the id of a new lease
//            is in use, and NOT_SUPPORTED on a sharded node or an older host.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/store.hpp"

namespace kvhost {

enum class LeaseAction : uint8_t {
  kGrant = KVH_LEASE_GRANT,
  kRenew = KVH_LEASE_RENEW,
  kRevoke = KVH_LEASE_REVOKE,
  kDescribe = KVH_LEASE_DESCRIBE,
  kDescribeKeys = KVH_LEASE_DESCRIBE_KEYS,
  kList = KVH_LEASE_LIST,
};

struct LeaseRequest {
  LeaseAction action = LeaseAction::kDescribe;
  int64_t id = 0;       // kGrant: 0 lets the store pick one
  uint64_t ttl_ms = 0;  // kGrant
};

struct LeaseKey {
  uint32_t space = 0;
  std::string key;
};

struct LeaseInfo {
  int64_t id = 0;
  uint64_t ttl_ms = 0;
  uint64_t remaining_ms = 0;
  std::vector<LeaseKey> keys{};  // with kDescribeKeys
};

// on_done(Status, std::vector<LeaseInfo>). On success, every action but kList gives one lease.
template <typename OnDone>
void call_lease(Store store, const Call& call, const LeaseRequest& request, OnDone on_done) {
  const kvh_store* const table = store.table();
  if (!KVH_HAS(table, kvh_store, lease)) {
    return on_done(Status(StatusCode::NOT_SUPPORTED, "leases need plugin ABI 1.2; upgrade kvhost"),
                   std::vector<LeaseInfo>());
  }
  struct State {
    OnDone on_done;
    detail::CallOrigin origin;
    std::vector<LeaseInfo> leases{};
    Status thrown{};

    static void take(void* ctx, const kvh_lease* raw) noexcept {
      auto& self = *static_cast<State*>(ctx);
      detail::kept(self.thrown, [&] {
        self.leases.push_back({raw->id, raw->ttl_ms, raw->remaining_ms});
        for (const kvh_lease_key& one : std::span(raw->keys, raw->key_count)) {
          self.leases.back().keys.push_back({one.space, std::string(detail::to_view(one.key))});
        }
      });
    }
    static void done(void* ctx, int32_t code, const kvh_error* error) noexcept {
      detail::finish_call<State>(ctx, [&](State& self) {
        self.on_done(self.thrown.is_ok() ? detail::read_status(code, error) : self.thrown,
                     std::move(self.leases));
      });
    }
  };
  const kvh_call raw_call = call.to_abi();
  const kvh_lease_request raw{sizeof(raw), static_cast<uint32_t>(request.action), request.id,
                              request.ttl_ms};
  detail::start_call(std::unique_ptr<State>(new State{std::move(on_done), {table, call.session}}),
                     [&](State& state, kvh_error* error) {
                       return table->lease(table->self, &raw_call, &raw, {&State::take, &state},
                                           {&State::done, &state}, error);
                     });
}

}  // namespace kvhost
